// Sleeps, timers and ticks last at least their length, also across goroutines.
package main

import (
	"time"
)

func main() {
	begin := time.Now()
	done := make(chan bool)
	time.Sleep(time.Second)
	go func() { time.Sleep(time.Second); <-time.After(time.Second); done <- true }()
	<-done
	ticker := time.NewTicker(time.Second)
	<-ticker.C
	last := <-ticker.C
	deadline := time.Now().Add(time.Minute)
	time.Sleep(time.Until(deadline))
	if last.Sub(begin) < 5*time.Second || time.Now().Before(deadline) || time.Since(begin).Seconds() < 65 || time.Since(last).Milliseconds() < 60000 {
		panic("too early")
	}
}
