// Generic types with methods, in interfaces and embedded in structs.
package main

import (
	"fmt"
	"sync"
)

type Queue[T any] struct {
	mu    sync.Mutex
	items []T
}

func (q *Queue[T]) Push(items ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = append(q.items, items...)
}

func (q *Queue[E]) Pop() (item E, ok bool) {
	if len(q.items) == 0 {
		return
	}
	item, q.items = q.items[0], q.items[1:]
	return item, true
}

func (q *Queue[_]) Len() int { return len(q.items) }

type Pair[K comparable, V any] struct {
	Key   K
	Value V
}

func (p Pair[K, V]) String() string { return fmt.Sprintf("%v=%v", p.Key, p.Value) }

type Tree[T any] struct {
	left, right *Tree[T]
	value       T
}

type Jobs struct{ Queue[Pair[string, int]] }

type Popper[T any] interface{ Pop() (T, bool) }

func drain[T any](from Popper[T]) (all []T) {
	for item, ok := from.Pop(); ok; item, ok = from.Pop() {
		all = append(all, item)
	}
	return
}

func main() {
	var jobs Jobs
	jobs.Push(Pair[string, int]{"a", 1}, Pair[string, int]{Key: "b"})
	fmt.Println(jobs.Len(), drain[Pair[string, int]](&jobs))
	numbers := &Queue[float64]{}
	numbers.Push(1, 2.5)
	fmt.Println(drain[float64](numbers))
	tree := Tree[rune]{left: &Tree[rune]{value: 'x'}}
	fmt.Printf("%T %T %c\n", numbers, Pair[int, []Jobs]{}, tree.left.value)
}
