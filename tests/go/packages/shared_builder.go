// A Builder is not safe for concurrent use.
package main

import (
	"strings"
	"sync"
)

func main() {
	var b strings.Builder
	var wg sync.WaitGroup
	wg.Go(func() { b.WriteString("a") })
	b.WriteString("b")
	wg.Wait()
}
