// Main is the last goroutine, and polls without ever taking a step.
package main

import (
	"fmt"
	"sync/atomic"
	"time"
)

func main() {
	var done atomic.Int32
	go func() { done.Store(2) }()
	polls := 0
	for done.Load() != 1 {
		polls++
		time.Sleep(time.Millisecond)
	}
	fmt.Println(polls)
}
