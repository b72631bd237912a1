// The messages for bounds and sizes that are out of range, and appends whose operands overlap.
package main

import "fmt"

var kept any

func try(f func()) {
	defer func() { fmt.Println(recover()) }()
	f()
}

func main() {
	s, a, text := make([]int, 2, 3), [3]int{}, "abc"
	for _, n := range []int{-2, -1, 2, 4} {
		try(func() { _ = s[n:] })
		try(func() { _ = s[:n] })
		try(func() { _ = a[:n] })
		try(func() { _ = text[n:] })
		try(func() { _ = text[:n] })
		try(func() { _ = s[n:1:2] })
		try(func() { _ = s[0:n:1] })
		try(func() { _ = s[0:1:n] })
		try(func() { _ = a[0:1:n] })
		try(func() { s = make([]int, n, 3)[:2] })
		try(func() { _ = make([]int, 3, n) })
	}
	huge := 1 << 60
	try(func() { s = make([]int, huge) })
	try(func() { s = make([]int, 0, huge) })

	s = []int{1, 2, 3, 4, 5}
	fmt.Println(append(s[:2], s[1:4]...))
	s = []int{1, 2, 3, 4, 5}
	fmt.Println(append(s[:1], s[2:]...), s)

	var names []string
	var records []struct {
		flags [3]byte
		code  int16
	}
	for i := range 600 {
		if i == cap(names) && i > 8 {
			fmt.Print(cap(names), " ", cap(records), " ")
		}
		names = append(names, "")
		records = append(records, struct {
			flags [3]byte
			code  int16
		}{})
	}
	kept = records

	var empty []struct{}
	for range 5 {
		empty = append(empty, struct{}{})
	}
	fmt.Println(len(empty), cap(empty), empty)
}
