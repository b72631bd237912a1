// A string of a terabyte exceeds the memory limit.
package main

import (
	"strings"
)

func main() {
	println(len(strings.Repeat("ab", 1<<39)))
}
