// The count decides whether the loop prints, but not whether it ends.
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
	for attempt := 1; ; attempt++ {
		mu.Lock()
		n := finished
		mu.Unlock()
		if n == 1 {
			break
		}
		if attempt%10 == 0 {
			fmt.Println("attempt", attempt)
		}
		time.Sleep(time.Millisecond)
	}
}
