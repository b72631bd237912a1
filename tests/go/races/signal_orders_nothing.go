// Only the lock of a Cond orders accesses.
package main

import (
	"fmt"
	"sync"
)

func main() {
	cond, data := sync.NewCond(&sync.Mutex{}), 0
	cond.L.Lock()
	go func() {
		cond.L.Lock()
		cond.L.Unlock()
		data = 1
		cond.Signal()
	}()
	cond.Wait()
	fmt.Println(data)
}
