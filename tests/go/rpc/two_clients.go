// Two clients call a method that locks. Idle servers and open connections are no leaks.
package main

import (
	"fmt"
	"net"
	"net/rpc"
	"sync"
)

type Counter struct {
	mu      sync.Mutex
	total   int
	address string
}

func (c *Counter) Add(n int, total *int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += n
	*total = c.total
	return nil
}

func add(address string) (total int) {
	client, _ := rpc.Dial("tcp", address)
	client.Call("Counter.Add", 1, &total)
	return total
}

func main() {
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	address := listener.Addr().String()
	server := rpc.NewServer()
	server.Register(&Counter{address: address})
	go server.Accept(listener)
	other := make(chan int)
	go func() { other <- add(address) }()
	fmt.Println(add(address) + <-other)
}
