// Once a deadline has passed, it stays passed.
package main

import (
	"fmt"
	"time"
)

func main() {
	begin := time.Now()
	late := time.Since(begin) > time.Second
	fmt.Println(time.Since(begin))
	if late && time.Since(begin) < time.Second {
		panic("the clock went back")
	}
}
