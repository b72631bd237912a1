// A send races with a close even if the select does not choose it.
package main

import "time"

func main() {
	c := make(chan int)
	go func() {
		select {
		case c <- 1:
		default:
		}
	}()
	time.Sleep(time.Millisecond)
	close(c)
}
