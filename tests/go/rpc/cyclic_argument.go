// Go overflows its stack on a cyclic value.
package main

import (
	"net"
	"net/rpc"
)

type Node struct{ Next *Node }

func main() {
	conn, _ := net.Pipe()
	node := new(Node)
	node.Next = node
	rpc.NewClient(conn).Call("Ring.Join", node, nil)
}
