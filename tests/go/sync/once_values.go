// The generic functions of sync and sync/atomic.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
)

type config struct{ version int }

func main() {
	calls := 0
	one := sync.OnceValue(func() int { calls++; return 7 })
	two := sync.OnceValues(func() (string, error) { calls++; return "ok", nil })
	fmt.Println(one(), one())
	fmt.Println(two())
	fmt.Println(two())
	fmt.Println(calls)

	var current atomic.Pointer[config]
	first, second := &config{1}, &config{2}
	fmt.Println(current.Load() == nil, current.CompareAndSwap(first, second), current.CompareAndSwap(nil, first))
	fmt.Println(current.Swap(second).version, current.Load().version)
	current.Store(nil)
	fmt.Println(current.CompareAndSwap(nil, first), current.Load().version)
}
