// A method with a value receiver copies the mutex.
package main

import (
	"sync"
)

type Server struct {
	mu sync.Mutex
	id int
}

//go:noinline
func (s Server) ID() int { return s.id }

func main() {
	s, done := &Server{id: 1}, make(chan bool)
	go func() { s.mu.Lock(); s.mu.Unlock(); done <- true }()
	s.ID()
	<-done
}
