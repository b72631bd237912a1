// A generic function that needs ever larger type arguments is refused, as in Go.
package main

func grow[T any](n int) {
	if n > 0 {
		grow[[]T](n - 1)
	}
}

func main() { grow[int](3) }
