// A shuffle can give every order.
package main

import (
	"math/rand"
)

func main() {
	order := []int{0, 1, 2}
	rand.Shuffle(3, func(i, j int) { order[i], order[j] = order[j], order[i] })
	if order[0] == 2 && order[1] == 0 && rand.Perm(3)[1] == 2 {
		select {}
	}
}
