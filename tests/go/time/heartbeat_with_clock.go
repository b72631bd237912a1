// A clock that is only printed or used as a seed leaves the state space finite.
package main

import (
	"fmt"
	"math/rand"
	"time"
)

func main() {
	rand.Seed(time.Now().UnixNano())
	begin := time.Now()
	stop := make(chan bool)
	go func() {
		ticker, timer := time.NewTicker(time.Second), time.NewTimer(time.Second)
		for {
			select {
			case <-ticker.C:
				timer.Reset(time.Second)
			case <-time.After(time.Minute):
			case <-stop:
				return
			}
		}
	}()
	time.Sleep(3 * time.Second)
	stop <- true
	fmt.Println(time.Since(begin), time.Since(begin).Seconds(), begin.Format(time.Kitchen))
}
