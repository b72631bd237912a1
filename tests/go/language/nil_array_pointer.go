// An array of which only the length is needed is evaluated if its expression has a call.
package main

import (
	"fmt"
)

func none() *[3]int { return nil }

func try(name string, f func()) {
	defer func() { fmt.Println(name, recover()) }()
	f()
}

func main() {
	var p *[3]int
	try("len of call", func() { _ = len(*none()) })
	try("cap of call", func() { _ = cap((*none())) })
	try("len of pointer", func() { _ = len(none()) })
	try("len without call", func() { _ = len(*p) })
	try("empty array", func() { _ = len(*func() *[0]int { return new([0]int) }()) })
	try("range over call", func() {
		for range *none() {
		}
	})
	try("range without call", func() {
		for range *p {
		}
	})
	try("address", func() { _ = &*p })
}
