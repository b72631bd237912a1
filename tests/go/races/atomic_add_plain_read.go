// An atomic write races with a plain read.
package main

import (
	"fmt"
	"sync/atomic"
)

func main() {
	var n int64
	done := make(chan bool)
	go func() {
		atomic.AddInt64(&n, 1)
		done <- true
	}()
	fmt.Println(n)
	<-done
}
