// Comparisons and remainders of large random numbers take each result.
package main

import (
	"math/rand"
)

func main() {
	if n := rand.Intn(1000000); n > 500 && n < 502 && rand.Int()%1000 == 777 && rand.Float64() < 0.001 && rand.Uint64()&3 == 2 {
		select {}
	}
}
