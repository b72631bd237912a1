// Two sleeps at the same time can take less than their sum.
package main

import (
	"time"
)

func main() {
	begin := time.Now()
	done := make(chan bool)
	go func() { time.Sleep(time.Second); done <- true }()
	time.Sleep(time.Second)
	<-done
	if time.Since(begin) < 1500*time.Millisecond {
		<-done
	}
}
