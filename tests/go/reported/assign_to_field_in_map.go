// Go rejects this program: an element of a map is not addressable.
package main

import "fmt"

type entry struct{ n int }

func main() {
	m := map[int]entry{1: {}}
	m[1].n = 2
	fmt.Println(m)
}
