// Maps with keys of every comparable kind.
package main

import (
	"fmt"
	"math"
)

type point struct {
	x, y int
	_    string
}

type route struct {
	ends [2]point
	name string
}

func try(f func()) {
	defer func() { fmt.Println(recover()) }()
	f()
}

func main() {
	floats := map[float64]string{2.5: "a", -1: "b", -3: "c", 0: "d"}
	floats[math.Copysign(0, -1)] = "e"
	_, found := floats[math.NaN()]
	fmt.Println(floats, found)

	key := route{name: "north"}
	routes := map[route]int{key: 1}
	key.ends[1].y = 7
	routes[key] += 2
	routes[route{name: "nor" + key.name[3:]}] += 10
	for k := range routes {
		k.ends[0].x = 99
	}
	fmt.Println(routes)

	a, b, c := 1, 1, make(chan int)
	pointers := map[*int]string{&a: "a", &b: "b", nil: "nil"}
	fmt.Println(pointers[&a], pointers[&b], pointers[nil], map[chan int]int{c: 4}[c])

	mixed := map[any]int{1: 1, int64(1): 2, "1": 3, point{x: 1}: 4, nil: 5, &a: 6, [1]any{1.0}: 7}
	fmt.Println(mixed[1], mixed[int64(1)], mixed["1"], mixed[point{x: 1}], mixed[nil], mixed[&a], mixed[&b])
	fmt.Println(mixed[[1]any{1.0}], mixed[[1]any{1}])
	try(func() { mixed[[]int{1}] = 1 })
	try(func() { _ = mixed[[1]any{main}] })
	try(func() { delete(mixed, struct{ m map[int]int }{}) })
	clear(mixed)
	fmt.Println(len(mixed))

	// Only the map refers to these keys while garbage is collected.
	kept := map[*point]bool{}
	for i := range 50 {
		kept[&point{x: i}] = true
		_ = make([]int, 4000+i)
	}
	sum := 0
	for k := range kept {
		sum += k.x
	}
	fmt.Println(sum)
}
