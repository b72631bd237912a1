// A float32 rounds to 24 bits, and a float can be the key of a map.
package main

import "fmt"

func main() {
	var f float32 = 16777216
	f++
	counts := map[float64]int{0.5: 1}
	counts[1.0/2]++
	fmt.Println(f, counts)
}
