// Polling ends under every fair scheduler.
package main

import (
	"sync"
	"time"
)

func main() {
	var mu sync.Mutex
	finished := 0
	go func() {
		mu.Lock()
		finished = 1
		mu.Unlock()
	}()
	for {
		mu.Lock()
		n := finished
		mu.Unlock()
		if n == 1 {
			break
		}
		time.Sleep(time.Millisecond)
	}
}
