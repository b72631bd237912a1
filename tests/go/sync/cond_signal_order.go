// Signal wakes waiters in the order of their arrival, and a used Cond must not be copied.
package main

import (
	"fmt"
	"sync"
)

func try(f func()) {
	defer func() { fmt.Println("recovered:", recover()) }()
	f()
}

func main() {
	var mu sync.Mutex
	var cond sync.Cond
	cond.L = &mu
	events := make(chan int)
	for i := range 3 {
		go func() {
			mu.Lock()
			events <- i
			cond.Wait()
			mu.Unlock()
			events <- i
		}()
		<-events
		mu.Lock()
		mu.Unlock()
	}
	for range 3 {
		cond.Signal()
		fmt.Println(<-events)
	}
	cond.Broadcast()
	copied := cond
	try(copied.Signal)
	var missing *sync.Cond
	try(missing.Broadcast)
}
