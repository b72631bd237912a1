// The unexported fields of most library types differ from Go's.
package main

import (
	"fmt"
	"strings"
)

func main() {
	var text strings.Builder
	fmt.Println(text)
}
