// A conversion is not constant if its operand is nil, or if its type is a type parameter.
package main

import "fmt"

func wrap[T int8 | int]() (T, uint8) {
	return T(100) + T(100), uint8(T(-1))
}

func main() {
	fmt.Printf("%q %q\n", string([]byte(nil)), string([]rune(nil)))
	fmt.Println(wrap[int8]())
	fmt.Println(wrap[int]())
}
