// Cancellation happens before Err reports it, and has reached all children when any cancel call returns.
package main

import (
	"context"
	"fmt"
)

func main() {
	parent, cancel := context.WithCancel(context.Background())
	child, cancelChild := context.WithCancel(parent)
	defer cancelChild()
	data := 0
	go func() {
		data = 1
		cancel()
	}()
	if child.Err() != nil {
		fmt.Println(data)
	}
	cancel()
	if child.Err() == nil {
		panic("not canceled")
	}
}
