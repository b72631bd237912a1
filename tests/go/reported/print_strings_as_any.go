// Print puts no blank next to a string, whatever its static type is.
package main

import "fmt"

func main() {
	var a, b any = "left", "right"
	fmt.Print(a, b)
	fmt.Println()
}
