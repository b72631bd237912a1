// Broadcast wakes both consumers.
package main

import (
	"fmt"
	"sync"
)

type queue struct {
	mu    sync.Mutex
	ready *sync.Cond
	items []int
}

func (q *queue) take() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 {
		q.ready.Wait()
	}
	item := q.items[0]
	q.items = q.items[1:]
	return item
}

func (q *queue) put(items ...int) {
	q.mu.Lock()
	q.items = append(q.items, items...)
	q.mu.Unlock()
	q.ready.Broadcast()
}

func main() {
	q := &queue{}
	q.ready = sync.NewCond(&q.mu)
	taken := make(chan int)
	for range 2 {
		go func() { taken <- q.take() }()
	}
	q.put(1, 2)
	fmt.Println(<-taken + <-taken)
}
