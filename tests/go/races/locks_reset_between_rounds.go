// Copies and assignments that are ordered with all operations are no races.
package main

import (
	"fmt"
	"sync"
)

type Round struct {
	mu    sync.Mutex
	rw    sync.RWMutex
	wg    sync.WaitGroup
	once  sync.Once
	seen  sync.Map
	total int
}

func main() {
	round := &Round{mu: sync.Mutex{}}
	for range 2 {
		for id := range 2 {
			round.wg.Go(func() {
				round.once.Do(func() { round.total = 10 })
				round.mu.Lock()
				round.total++
				round.mu.Unlock()
				if id == 0 {
					round.rw.RLock()
					round.rw.RUnlock()
					round.seen.Store(id, true)
				}
			})
		}
		round.wg.Wait()
		last := *round
		fmt.Println(last.total)
		*round = Round{}
	}
}
