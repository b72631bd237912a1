// Go's race detector does not see this copy, but it may be locked forever.
package main

import (
	"sync"
)

type Table struct{ rw sync.RWMutex }

func main() {
	table, done := new(Table), make(chan bool)
	go func(rw *sync.RWMutex) { rw.Lock(); rw.Unlock(); done <- true }(&table.rw)
	copied := *table
	<-done
	copied.rw.Lock()
}
