// Replacing, searching and sorting a sorted slice only read shared memory.
package main

import (
	"sort"
	"strconv"
	"strings"
	"sync"
)

func main() {
	replacer, words := strings.NewReplacer("a", "b"), []string{"a", "b"}
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			sort.Strings(words)
			if _, err := strconv.Atoi(replacer.Replace(strings.Join(words, ""))); err == nil {
				panic("letters are not a number")
			}
		})
	}
	wg.Wait()
}
