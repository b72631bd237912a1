// A nil error stays nil when it is converted to another interface type.
package main

import "fmt"

func isNil(v any) bool { return v == nil }

func main() {
	var err error
	fmt.Println(isNil(err))
}
