// The signal can come between the test of the condition and Wait.
package main

import (
	"sync"
	"sync/atomic"
)

func main() {
	var ready atomic.Bool
	cond := sync.Cond{L: &sync.Mutex{}}
	go func() {
		ready.Store(true)
		cond.Signal()
	}()
	cond.L.Lock()
	for !ready.Load() {
		cond.Wait()
	}
}
