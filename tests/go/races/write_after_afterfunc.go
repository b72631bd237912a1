// A write after the call of AfterFunc races with the function.
package main

import "time"

func main() {
	data, done := 0, make(chan int)
	time.AfterFunc(time.Millisecond, func() { done <- data })
	data = 1
	<-done
}
