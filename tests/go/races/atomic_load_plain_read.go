// Two reads do not race.
package main

import (
	"fmt"
	"sync/atomic"
)

func main() {
	var n int64
	done := make(chan bool)
	go func() {
		atomic.LoadInt64(&n)
		done <- true
	}()
	fmt.Println(n)
	<-done
}
