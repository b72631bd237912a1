// The loop prints forever, so no state with its output repeats.
package main

import (
	"fmt"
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
	for {
		mu.Lock()
		n := finished
		mu.Unlock()
		if n == 1 {
			break
		}
		fmt.Println("waiting")
		time.Sleep(time.Millisecond)
	}
}
