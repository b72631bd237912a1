// A type may have type parameters.
package main

import "fmt"

type Queue[T any] struct{ items []T }

func (q *Queue[T]) Push(item T) { q.items = append(q.items, item) }

func main() {
	var q Queue[string]
	q.Push("put")
	fmt.Println(q.items)
}
