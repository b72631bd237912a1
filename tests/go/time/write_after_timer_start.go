// Starting a timer orders only the earlier writes before its function.
package main

import (
	"time"
)

func main() {
	n, done := 0, make(chan int)
	time.AfterFunc(time.Millisecond, func() { done <- n })
	n = 1
	<-done
}
