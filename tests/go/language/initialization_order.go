// A variable without an initial value has its place in the order of initialization, like any other.
package main

import "fmt"

var first = announce("first", &count)
var second = announce("second", nil)
var count int

func announce(name string, _ *int) string {
	fmt.Println(name)
	return name
}

func main() {}
