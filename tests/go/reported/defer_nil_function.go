// Deferring a nil function panics when the call is made, not at the defer statement.
package main

import "fmt"

func main() {
	defer func() { fmt.Println(recover()) }()
	var f func()
	defer f()
	fmt.Println("deferred")
}
