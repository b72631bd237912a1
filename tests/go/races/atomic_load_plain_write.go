// An atomic read races with a plain write.
package main

import "sync/atomic"

func main() {
	var n int64
	done := make(chan bool)
	go func() {
		atomic.LoadInt64(&n)
		done <- true
	}()
	n = 1
	<-done
}
