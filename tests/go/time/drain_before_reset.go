//go:debug asynctimerchan=1

// Draining the channel after a failed Stop leaves no stale value.
package main

import (
	"time"
)

func main() {
	timer := time.NewTimer(time.Millisecond)
	if !timer.Stop() {
		<-timer.C
	}
	start := time.Now()
	timer.Reset(time.Second)
	if <-timer.C; time.Since(start) < time.Second {
		panic("stale timeout")
	}
}
