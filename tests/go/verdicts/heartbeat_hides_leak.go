// The heartbeat can reach the channel on which a worker is stuck.
package main

import (
	"sync"
	"time"
)

type server struct {
	mu    sync.Mutex
	beats int
	reply chan int
}

func (s *server) heartbeat() {
	for {
		time.Sleep(time.Second)
		s.mu.Lock()
		s.beats = 1 - s.beats
		s.mu.Unlock()
	}
}

func main() {
	s := &server{reply: make(chan int)}
	go s.heartbeat()
	go func() { s.reply <- 1 }()
}
