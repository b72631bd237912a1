// Two workers deadlock while a ticker keeps the program alive.
package main

import (
	"sync"
	"time"
)

var a, b sync.Mutex

func both(first, second *sync.Mutex, done chan bool) {
	first.Lock()
	second.Lock()
	second.Unlock()
	first.Unlock()
	done <- true
}

func main() {
	go func() {
		for range time.Tick(time.Second) {
		}
	}()
	done := make(chan bool)
	go both(&a, &b, done)
	go both(&b, &a, done)
	<-done
	<-done
}
