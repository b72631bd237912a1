// Load and Store are separate steps, so both goroutines can believe that they are first.
package main

import "sync"

func main() {
	var m sync.Map
	var wg sync.WaitGroup
	winner := make(chan int, 1)
	for i := range 2 {
		wg.Go(func() {
			if _, ok := m.Load("leader"); !ok {
				m.Store("leader", i)
				winner <- i
			}
		})
	}
	wg.Wait()
}
