// An entry whose key is NaN can never be found again, and is not modelled.
package main

func main() {
	zero := 0.0
	counts := map[float64]int{}
	counts[zero/zero]++
}
