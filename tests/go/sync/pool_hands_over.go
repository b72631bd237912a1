// Put happens before the Get that returns the item.
package main

import "sync"

func main() {
	pool := sync.Pool{New: func() any { return new(int) }}
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			item := pool.Get().(*int)
			*item++
			pool.Put(item)
		})
	}
	wg.Wait()
}
