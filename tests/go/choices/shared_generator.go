// A generator is not safe for concurrent use.
package main

import (
	"math/rand"
	"time"
)

func main() {
	r, done := rand.New(rand.NewSource(time.Now().UnixNano())), make(chan int)
	go func() { done <- r.Intn(5) }()
	r.Intn(5)
	<-done
}
