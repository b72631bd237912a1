// Constants have arbitrary precision.
package main

import "fmt"

const big = 1 << 100

func main() {
	fmt.Println(0.1+0.2 == 0.3, big>>98)
}
