// Comparisons of interface values and structs, and the messages of failed assertions.
package main

import (
	"fmt"
	"runtime"
	"sync"
)

type shape interface {
	area() int
	Name() string
}

type square struct{ side int }

func (s square) area() int    { return s.side * s.side }
func (s square) Name() string { return "square" }

type guarded struct {
	mu sync.Mutex
	n  int
}

type pair struct{ first, second any }

func try(f func()) {
	defer func() {
		value := recover()
		_, isRuntimeError := value.(runtime.Error)
		fmt.Println(value, isRuntimeError)
	}()
	f()
}

func main() {
	var none, number, list any = nil, 1, []int{1}
	var s, noShape shape = square{2}, nil
	try(func() { _ = none.(int) })
	try(func() { _ = none.(shape) })
	try(func() { _ = number.(string) })
	try(func() { _ = number.(shape) })
	try(func() { _ = s.(*square) })
	try(func() { _ = s.(error) })
	try(func() { _ = noShape.(square) })
	try(func() { noShape.area() })
	try(func() { fmt.Println(list == list) })
	try(func() { fmt.Println(list == number, pair{1, list} == pair{2, list}) })
	try(func() { fmt.Println(pair{1, list} == pair{1, list}) })
	try(func() { fmt.Println(any(struct{ f func() }{}) == any(struct{ f func() }{})) })

	zero := 0.0
	var nan any = zero / zero
	fmt.Println(nan == nan, any(zero) == any(-zero), s == square{2}, any(s) == any(&square{2}))
	fmt.Println([2]square{{1}, {2}} == [2]square{{1}, {2}}, pair{pair{"a", 1}, nil} == pair{pair{"a", 2}, nil})

	var a, b guarded
	fmt.Println(a == b)
	a.mu.Lock()
	fmt.Println(a == b)

	big := 1e19
	fmt.Println(int32(big/1e9), uint32(big/1e9), int16(big/1e9), uint8(big/1e16))
	fmt.Println(int64(big), int64(-big), int64(zero/zero), uint64(big), uint64(big*10), uint64(zero-1))
}
