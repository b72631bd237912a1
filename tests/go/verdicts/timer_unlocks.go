// A timer unlocks the mutex that main locks twice.
package main

import (
	"sync"
	"time"
)

var gate sync.Mutex

func main() {
	gate.Lock()
	time.AfterFunc(time.Second, func() { gate.Unlock() })
	gate.Lock()
}
