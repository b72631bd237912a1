//go:debug asynctimerchan=1

// A timer that fires while its channel holds a stale value sends nothing.
package main

import (
	"time"
)

func main() {
	timer := time.NewTimer(time.Millisecond)
	time.Sleep(time.Second)
	timer.Reset(time.Millisecond)
	<-timer.C // the stale value; the second one is dropped if it comes first
	<-timer.C
}
