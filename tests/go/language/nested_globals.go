// Global variables that follow one with nested structs, arrays or locks keep their own storage.
package main

import (
	"fmt"
	"sync"
)

var state struct {
	mu    sync.Mutex
	slots [2]int
}
var count = 5

func main() {
	state.mu.Lock()
	state.slots[1] = 3
	count++
	fmt.Println(state.slots, count)
}
