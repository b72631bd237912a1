// Summing a map and sorting its keys need no search over orders.
package main

import (
	"fmt"
	"sort"
)

func main() {
	squares := map[int]int{}
	for i := range 50 {
		squares[i] = i * i
	}
	sum, keys := 0, []int{}
	for _, square := range squares {
		sum += square
	}
	for key := range squares {
		keys = append(keys, key)
	}
	sort.Ints(keys)
	fmt.Println(sum, keys[0])
}
