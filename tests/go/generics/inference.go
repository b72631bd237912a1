// Type arguments inferred from values, constants, functions and constraints.
package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

type Number interface {
	~int | ~int8 | ~float64
}

type Term int

func Sum[N Number](values ...N) (total N) {
	for _, it := range values {
		total += it
	}
	return
}

func Map[S ~[]E, E, R any](items S, f func(E) R) []R {
	var found []R
	for _, it := range items {
		found = append(found, f(it))
	}
	return found
}

func Merge[T any](inputs ...<-chan T) []T {
	var found []T
	for _, input := range inputs {
		found = append(found, <-input)
	}
	return found
}

func Kind[T any](value T) string {
	switch any(value).(type) {
	case int:
		return "int"
	case T:
		return "other"
	}
	return "nil"
}

func Same[T any](value T) T { return value }

func main() {
	fmt.Println(Sum(1, 2), Sum(1, 2.5), Sum[int8](100, 100), Sum([]Term{3, 4}...))
	fmt.Printf("%q %v\n", Map([]int{1, 2}, strconv.Itoa), Map([]Term{5}, Same[Term]))
	words := []string{"b", "c", "a"}
	slices.SortFunc(words, cmp.Compare)
	var identity func(string) string = Same
	ready := make(chan bool, 1)
	ready <- true
	fmt.Println(words, identity("x"), Merge(ready), Kind(1), Kind("a"), Kind[error](nil))
}
