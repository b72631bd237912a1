// No goroutine is left to use the global channel.
package main

var results = make(chan int)

func main() {
	go func() { results <- 1 }()
}
