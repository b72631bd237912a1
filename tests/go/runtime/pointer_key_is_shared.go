// A variable becomes shared when a shared map gets its address as a key.
package main

import "sync"

func main() {
	var mu sync.Mutex
	peers := map[*int]bool{}
	done := make(chan bool)
	go func() {
		mu.Lock()
		for p := range peers {
			if *p == 1 {
				select {}
			}
		}
		mu.Unlock()
		done <- true
	}()
	p := new(int)
	mu.Lock()
	peers[p] = true
	mu.Unlock()
	*p = 1
	*p = 2
	<-done
}
