// The function of a timer can run between two steps of the only goroutine.
package main

import (
	"sync/atomic"
	"time"
)

func main() {
	var state atomic.Int32
	done := make(chan bool)
	time.AfterFunc(time.Nanosecond, func() {
		if state.Load() != 1 {
			done <- true
		}
	})
	state.Store(1)
	state.Store(2)
	<-done
}
