// Growing a slice copies the mutexes in it.
package main

import (
	"sync"
)

type Server struct {
	mu sync.Mutex
	id int
}

func main() {
	servers, done := make([]Server, 1), make(chan bool)
	go func(mu *sync.Mutex) { mu.Lock(); mu.Unlock(); done <- true }(&servers[0].mu)
	servers = append(servers, Server{})
	<-done
}
