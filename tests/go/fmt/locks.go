// Locks, atomic values and times print with the fields that they have in Go.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

type server struct {
	mu   sync.Mutex
	rw   sync.RWMutex
	wg   sync.WaitGroup
	once sync.Once
	hits atomic.Int64
}

func main() {
	s := &server{}
	fmt.Println(s)
	fmt.Printf("%+v\n", struct{ zero, at time.Time }{at: time.Unix(5, 6).UTC()})
	s.mu.Lock()
	s.rw.RLock()
	s.wg.Add(2)
	s.once.Do(func() {})
	s.hits.Add(3)
	fmt.Printf("%+v\n%#v\n", s, &s.rw)
}
