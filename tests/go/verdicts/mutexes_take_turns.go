// Each goroutine unlocks the mutex for which the other one waits.
package main

import (
	"sync"
)

func main() {
	var ping, pong sync.Mutex
	ping.Lock()
	pong.Lock()
	go func() {
		for range 2 {
			ping.Lock()
			pong.Unlock()
		}
	}()
	for range 2 {
		ping.Unlock()
		pong.Lock()
	}
}
