// Only a conversion ignores tags.
package main

import (
	"fmt"
)

func main() {
	var plain struct{ ID int }
	plain = struct {
		ID int `json:"id"`
	}{1}
	fmt.Println(plain)
}
