// Only a lost update makes the loop endless.
package main

import (
	"runtime"
	"sync"
)

func main() {
	var mu sync.Mutex
	finished := 0
	get := func() int { mu.Lock(); defer mu.Unlock(); return finished }
	for range 2 {
		go func() {
			n := get()
			mu.Lock()
			finished = n + 1
			mu.Unlock()
		}()
	}
	for polls := 0; get() < 2; polls++ {
		runtime.Gosched()
	}
}
