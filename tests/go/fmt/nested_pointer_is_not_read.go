// Printing does not read what a nested pointer points to, nor the fields of a value whose String method locks.
package main

import (
	"fmt"
	"sync"
)

type counter struct {
	mu sync.Mutex
	n  int
}

func (c *counter) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprint(c.n)
}

func main() {
	c, done := &counter{}, make(chan bool)
	go func() {
		c.mu.Lock()
		c.n++
		c.mu.Unlock()
		done <- true
	}()
	_ = fmt.Sprint(c, struct{ hidden *counter }{c})
	<-done
}
