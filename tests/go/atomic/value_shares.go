// A struct that is published through a Value is shared, so its accesses interleave.
package main

import "sync/atomic"

func main() {
	var box atomic.Value
	done := make(chan bool)
	go func() {
		if n, ok := box.Load().(*int); ok && *n == 1 {
			select {}
		}
		done <- true
	}()
	n := new(int)
	box.Store(n)
	*n = 1
	*n = 2
	<-done
}
