// The heartbeat can reach the channel but never uses it, and it counts and prints.
package main

import (
	"fmt"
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
		fmt.Println("beat", s.beats)
		s.mu.Unlock()
	}
}

func main() {
	s := &server{reply: make(chan int)}
	go s.heartbeat()
	<-s.reply
}
