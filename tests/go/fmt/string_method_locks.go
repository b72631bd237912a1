// A String method takes the lock that the caller of Printf holds.
package main

import (
	"fmt"
	"sync"
)

type node struct{ mu sync.Mutex }

func (n *node) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return "node"
}

func main() {
	n := &node{}
	n.mu.Lock()
	fmt.Printf("%v\n", []*node{n})
}
