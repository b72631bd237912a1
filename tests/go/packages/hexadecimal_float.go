// ParseFloat does not model hexadecimal numbers.
package main

import (
	"strconv"
)

func main() {
	strconv.ParseFloat("0x1p-2", 64)
}
