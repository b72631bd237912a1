// Each of these tests fails in some schedule. Those named Race fail only under the race detector.
package schedules

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func concurrently(count int, work func()) {
	var wg sync.WaitGroup
	wg.Add(count)
	for range count {
		go func() { defer wg.Done(); work() }()
	}
	wg.Wait()
}

func increment(t *testing.T, load func() int64, store func(int64)) {
	workers := 2*runtime.GOMAXPROCS(0) - 1 // a single one if the program sees its only P
	concurrently(workers, func() { store(load() + 1) })
	if load() != int64(workers) {
		t.Fatal("lost update")
	}
}

func TestBugMutex(t *testing.T) {
	var mu sync.Mutex
	var n int64
	increment(t, func() int64 { mu.Lock(); defer mu.Unlock(); return n }, func(v int64) { mu.Lock(); n = v; mu.Unlock() })
}

func TestBugRWMutex(t *testing.T) {
	var mu sync.RWMutex
	var n int64
	increment(t, func() int64 { mu.RLock(); defer mu.RUnlock(); return n }, func(v int64) { mu.Lock(); n = v; mu.Unlock() })
}

func TestBugAtomic(t *testing.T) {
	var n atomic.Int64
	increment(t, n.Load, n.Store)
}

func TestBugChannel(t *testing.T) {
	cell := make(chan int64, 1)
	cell <- 0
	increment(t, func() int64 { v := <-cell; cell <- v; return v }, func(v int64) { <-cell; cell <- v })
}

func TestBugGo(t *testing.T) {
	ready, early := false, make(chan bool)
	go func() { early <- !ready }()
	ready = true
	if <-early {
		t.Fatal("started early")
	}
}

func TestBugTimer(t *testing.T) {
	var term atomic.Int64
	for range 50 {
		time.AfterFunc(500*time.Microsecond, func() { term.Add(1) })
		if term.Load() != term.Load() {
			t.Fatal("the timer fired in between")
		}
		time.Sleep(time.Second)
	}
}

func TestRaceAcrossYields(t *testing.T) {
	n := 0
	concurrently(2, func() {
		var own sync.Mutex
		for step := range 200 {
			own.Lock()
			if step == 100 {
				n++
			}
			own.Unlock()
		}
	})
}
