// A seeded PCG gives Go's numbers.
package main

import (
	"fmt"
	"math/rand/v2"
)

func main() {
	r := rand.New(rand.NewPCG(42, 1024))
	fmt.Println(r.IntN(100), r.IntN(64), r.Int(), r.Int32(), r.Uint32(), r.Uint64(), r.Float64(), r.Float32())
	fmt.Println(r.Int32N(7), r.Int64N(1e18), r.UintN(3), r.Uint64N(1<<63+5), r.Perm(6))
	fmt.Println(rand.N(int8(1)), rand.Float64() < 1, len(rand.Perm(3)))
}
