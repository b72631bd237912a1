// A waiter on a read lock is left behind.
package main

import "sync"

func main() {
	var rw sync.RWMutex
	cond := sync.NewCond(rw.RLocker())
	locked := make(chan bool)
	go func() {
		rw.RLock()
		locked <- true
		cond.Wait()
	}()
	<-locked
	rw.Lock()
}
