// A parent can be done before its child is.
package main

import "context"

func main() {
	parent, cancel := context.WithCancel(context.Background())
	child, cancelChild := context.WithCancel(parent)
	defer cancelChild()
	go cancel()
	<-parent.Done()
	if child.Err() == nil {
		select {}
	}
}
