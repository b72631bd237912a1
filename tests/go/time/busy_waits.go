// Each way to spin ends, because time passes and goroutines are preempted.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

func later(f func()) { go func() { time.Sleep(20 * time.Millisecond); f() }() }

func main() {
	var stage atomic.Int32
	advance := func() { stage.Add(1) }
	go advance()
	for stage.Load() < 1 {
	}
	later(advance)
	spins := 0
	for stage.Load() < 2 {
		spins++
		runtime.Gosched()
	}
	later(advance)
	for hash := uint32(1); stage.Load() < 3; {
		hash = hash*31 ^ hash>>7
	}
	var mu sync.Mutex
	mu.Lock()
	later(mu.Unlock)
	for !mu.TryLock() {
	}
	done := false
	later(func() { mu.Lock(); done = true; mu.Unlock() })
	for !done {
		mu.Unlock()
		mu.Lock()
	}
	timeout := time.After(20 * time.Millisecond)
	for polling := true; polling; spins++ {
		select {
		case <-timeout:
			polling = false
		default:
			if spins%100 == 0 {
				runtime.Gosched()
			}
		}
	}
	for begin := time.Now(); time.Since(begin) < 20*time.Millisecond; {
	}
	ping := make(chan int)
	go func() {
		for {
			ping <- 1
		}
	}()
	go func() {
		for range ping {
		}
	}()
	go func() {
		for {
		}
	}()
	time.Sleep(20 * time.Millisecond)
	fmt.Println("done", spins > 0)
}
