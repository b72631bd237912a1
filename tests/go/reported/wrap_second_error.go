// Errorf wraps the operand of %w, not the first error.
package main

import (
	"errors"
	"fmt"
)

func main() {
	a, b := errors.New("a"), errors.New("b")
	err := fmt.Errorf("%v: %w", a, b)
	fmt.Println(err, errors.Is(err, a), errors.Is(err, b))
}
