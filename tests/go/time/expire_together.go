// Timers that expire in one check of the scheduler: the goroutine of the last one runs first.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

const delay = 20 * time.Millisecond

func order(start func(record func())) (ids []int) {
	var wg sync.WaitGroup
	for id := range 4 {
		wg.Add(1)
		start(func() { ids = append(ids, id); wg.Done() })
	}
	wg.Wait()
	return ids
}

func main() {
	runtime.GOMAXPROCS(1)
	fmt.Println(order(func(record func()) { go func() { time.Sleep(delay); record() }() }))
	fmt.Println(order(func(record func()) { go func() { <-time.After(delay); record() }() }))
	fmt.Println(order(func(record func()) { time.AfterFunc(delay, record) }))
}
