// All methods of Map and Pool.
package main

import (
	"fmt"
	"sort"
	"sync"
)

func try(f func()) {
	defer func() { fmt.Println("recovered:", recover()) }()
	f()
}

type point struct{ x, y int }

func main() {
	var m sync.Map
	fmt.Println(m.Load("a"))
	m.Store("a", 1)
	m.Store(point{1, 2}, nil)
	fmt.Println(m.Load(point{1, 2}))
	fmt.Println(m.LoadOrStore("a", 2))
	fmt.Println(m.LoadOrStore(nil, 3))
	fmt.Println(m.Swap("a", 4))
	fmt.Println(m.Swap(7, []int{5}))
	fmt.Println(m.CompareAndSwap("a", 1, 5), m.CompareAndSwap("a", 4, 5), m.CompareAndSwap("b", nil, 5))
	fmt.Println(m.CompareAndDelete(nil, 4), m.CompareAndDelete(nil, 3), m.CompareAndDelete(7, 1))
	try(func() { m.CompareAndSwap(7, []int{5}, 1) })
	fmt.Println(m.LoadAndDelete("a"))
	fmt.Println(m.LoadAndDelete("a"))
	m.Store("a", 6)
	var lines []string
	m.Range(func(key, value any) bool {
		lines = append(lines, fmt.Sprint(key, "=", value))
		m.Delete(7)
		m.Store(7, []int{5})
		return true
	})
	sort.Strings(lines)
	fmt.Println(lines[len(lines)-2:])
	visits := 0
	m.Range(func(_, _ any) bool { visits++; return false })
	m.Clear()
	m.Range(func(_, _ any) bool { visits++; return true })
	fmt.Println(visits)

	var pool sync.Pool
	fmt.Println(pool.Get())
	pool.New = func() any { return "new" }
	pool.Put(nil)
	fmt.Println(pool.Get())
}
