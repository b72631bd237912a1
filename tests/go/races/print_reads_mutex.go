// Printing a struct reads its mutex.
package main

import (
	"fmt"
	"sync"
)

type Server struct {
	mu sync.Mutex
	id int
}

func main() {
	s, done := &Server{id: 1}, make(chan bool)
	go func() { s.mu.Lock(); s.mu.Unlock(); done <- true }()
	fmt.Println(s)
	<-done
}
