// Sorting writes the elements that another goroutine reads.
package main

import (
	"sort"
)

func main() {
	entries := []struct{ term int }{{2}, {1}}
	first := make(chan int)
	go func() { first <- entries[0].term }()
	sort.Slice(entries, func(i, j int) bool { return entries[i].term < entries[j].term })
	<-first
}
