// Atomic integers wrap at their width, and Value checks types.
package main

import (
	"fmt"
	"sync/atomic"
)

func try(f func()) {
	defer func() { fmt.Println("recovered:", recover()) }()
	f()
}

type point struct{ x, y int }

func main() {
	small, unsigned := int32(2147483647), uint32(0)
	fmt.Println(atomic.AddInt32(&small, 1), small, atomic.AddUint32(&unsigned, ^uint32(0)), atomic.AddUint32(&unsigned, 2))
	fmt.Println(atomic.OrInt32(&small, 5), atomic.AndInt32(&small, 6), atomic.SwapInt32(&small, -1), atomic.LoadInt32(&small))
	counts := []uint64{0, 1}
	fmt.Println(atomic.AddUint64(&counts[0], ^uint64(0)), atomic.CompareAndSwapUint64(&counts[1], 1, 9), counts)
	var stats struct {
		hits    atomic.Int64
		flags   atomic.Uint32
		address atomic.Uintptr
		done    atomic.Bool
	}
	stats.address.Store(8)
	fmt.Println(stats.hits.Add(-3), stats.flags.Or(6), stats.flags.And(3), stats.flags.Load(), stats.address.Add(8))
	fmt.Println(stats.done.CompareAndSwap(true, false), stats.done.Swap(true), stats.done.Load())
	fmt.Println(&stats)

	var value atomic.Value
	fmt.Println(value.Load(), value.CompareAndSwap(point{}, point{}), value.CompareAndSwap(nil, point{1, 2}))
	fmt.Println(value.CompareAndSwap(point{1, 2}, point{3, 4}), value.Swap(point{5, 6}), value.Load())
	try(func() { value.Store(1) })
	try(func() { value.Store(nil) })
	try(func() { value.Swap("a") })
	try(func() { value.CompareAndSwap(1, 2) })
	try(func() { value.CompareAndSwap(1, "a") })
	try(func() { atomic.AddInt64(nil, 1) })
}
