// A load orders nothing after it, and a store nothing before it.
package main

import (
	"fmt"
	"sync/atomic"
	"time"
)

func main() {
	var flag atomic.Int32
	data := 0
	done := make(chan bool)
	go func() {
		data = 1
		flag.Load()
		done <- true
	}()
	time.Sleep(time.Millisecond)
	flag.Store(1)
	fmt.Println(data)
	<-done
}
