// Tags are part of the identity of a struct type, but conversions ignore them.
package main

import (
	"fmt"
)

type Plain struct{ ID int }

type Tagged struct {
	ID int `json:"id"`
}

type Nested struct {
	Items []struct {
		A, B int "one"
	}
}

func main() {
	var value any = struct {
		ID int `json:"id"`
	}{1}
	_, plain := value.(struct{ ID int })
	_, same := value.(struct {
		ID int "json:\"id\""
	})
	fmt.Println(plain, same, value == any(struct{ ID int }{1}))
	fmt.Println(any(struct {
		ID int ""
	}{1}) == any(struct{ ID int }{1}))
	fmt.Printf("%T %#v\n", value, Nested{}.Items)
	fmt.Println(Plain(Tagged{2}), *(*Tagged)(&Plain{3}), struct{ Items []struct{ A, B int } }(Nested{}))
}
