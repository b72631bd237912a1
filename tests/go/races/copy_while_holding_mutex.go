// Lock writes the mutex before it acquires it, so the lock does not protect a copy of itself.
package main

import (
	"sync"
)

type Server struct {
	mu sync.Mutex
	id int
}

var snapshot Server

func main() {
	s, done := &Server{id: 1}, make(chan bool)
	go func() { s.mu.Lock(); s.mu.Unlock(); done <- true }()
	s.mu.Lock()
	snapshot = *s
	s.mu.Unlock()
	<-done
}
