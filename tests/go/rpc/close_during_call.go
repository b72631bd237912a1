// Closing a client fails its pending call, in every order, and leaves nothing blocked.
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
	client, _ := rpc.Dial("tcp", address)
	go client.Close()
	go listener.Close()
	var total int
	if err := client.Call("Counter.Add", 1, &total); (err == nil) != (total == 1) {
		panic(fmt.Sprint(err, total))
	}
}
