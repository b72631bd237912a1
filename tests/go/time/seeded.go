// A generator with a constant seed repeats itself.
package main

import (
	"fmt"
	"math/rand"
)

func main() {
	a, b := rand.New(rand.NewSource(7)), rand.New(rand.NewSource(7))
	first := a.Int63()
	fmt.Println(first == b.Int63(), a.Float64() == b.Float64(), first == a.Int63())
	a.Seed(7)
	fmt.Println(first == a.Int63())
	defer func() { fmt.Println(recover()) }()
	rand.Intn(0)
}
