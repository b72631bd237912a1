// A load that observes a store happens after it, and atomic accesses do not race with each other.
package main

import (
	"fmt"
	"sync/atomic"
)

func main() {
	var ready, other int32
	data := 0
	go func() {
		data = 1
		atomic.StoreInt32(&other, 1)
		atomic.StoreInt32(&ready, 1)
	}()
	atomic.StoreInt32(&other, 2)
	if atomic.LoadInt32(&ready) == 1 {
		fmt.Println(data)
	}
}
