// The function of a pending timer wakes the goroutine through a global.
package main

import (
	"time"
)

var wake = make(chan bool)

func ring() { wake <- true }

func main() {
	time.AfterFunc(time.Hour, ring)
	go func() { <-wake }()
}
