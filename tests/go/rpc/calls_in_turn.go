// A reply happens before the next request, also on another connection.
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
	fmt.Println(add(address), add(address))
}
