// Len of a channel is no access.
package main

import "fmt"

func main() {
	c := make(chan int, 1)
	done := make(chan bool)
	go func() {
		c <- 1
		close(c)
		done <- true
	}()
	fmt.Println(len(c))
	<-done
}
