// The count ends the loop, although only after many rounds.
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
		finished = 2
		mu.Unlock()
	}()
	for attempt := 0; attempt < 700; attempt++ {
		mu.Lock()
		n := finished
		mu.Unlock()
		if n == 1 {
			break
		}
		time.Sleep(time.Millisecond)
	}
}
