// An atomic addition wraps around at the width of its type.
package main

import (
	"fmt"
	"sync/atomic"
)

func main() {
	var n int32 = 2147483647
	fmt.Println(atomic.AddInt32(&n, 1))
	fmt.Println(n)
}
