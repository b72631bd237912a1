// Random numbers that only set durations do not branch, whichever way they travel.
package main

import (
	"math/rand"
	"time"
)

type node struct{ timeout time.Duration }

func randomTimeout() time.Duration { return time.Duration(150+rand.Int63()%150) * time.Millisecond }

func main() {
	r := rand.New(rand.NewSource(time.Now().UnixNano()))
	n, delays := &node{randomTimeout()}, make(chan time.Duration, 1)
	delays <- time.Duration(r.Float64() * float64(time.Second))
	done := make(chan bool)
	go func() { time.Sleep(n.timeout + <-delays); done <- true }()
	select {
	case <-done:
	case <-time.After(time.Duration(r.Intn(1000)) * time.Millisecond):
		<-done
	}
}
