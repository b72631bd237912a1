// A Load that observes a Store happens after it.
package main

import (
	"fmt"
	"sync"
)

func main() {
	var m sync.Map
	data := 0
	go func() {
		data = 1
		m.Store("ready", true)
	}()
	if _, ok := m.Load("ready"); ok {
		fmt.Println(data)
	}
}
