// A random number keeps its value from one comparison to the next.
package main

import (
	"math/rand"
)

func main() {
	p, n := rand.Float64(), rand.Intn(10)
	counts := make([]int, 10)
	counts[n]++
	if p < 0.3 && p > 0.5 || counts[n] != 1 || int(rand.Float32()*4) > 3 || rand.Int()%2 > 1 {
		panic("impossible")
	}
}
