// The count of the heartbeat decides when it replies.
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
		s.beats++
		if s.beats == 400 {
			s.reply <- 1
			return
		}
		s.mu.Unlock()
	}
}

func main() {
	s := &server{reply: make(chan int)}
	go s.heartbeat()
	<-s.reply
}
