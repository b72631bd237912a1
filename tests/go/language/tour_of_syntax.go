// Most kinds of declarations and statements in one program. The compiler's fuzz test mutates it.
package main

import "fmt"

type role uint8

const (
	follower role = 1 << iota
	leader
	huge = 1 << 100
)

func (r role) String() string { return [...]string{follower: "follower", leader: "leader"}[r] }

type sizer interface{ size() float32 }

type log[T any] struct{ entries []T }

func (l *log[T]) add(entries ...T) { l.entries = append(l.entries, entries...) }
func (l log[T]) size() float32     { return float32(len(l.entries)) / 0x1p2 }

type node struct {
	*log[string]
	role `name:"role"`
}

func largest[T ~int | ~uint8](first T, rest ...T) (found T) {
	found = first
	for _, it := range rest {
		found = max(found, it)
	}
	return
}

var total, names = len(names) + huge>>99, map[[1]role]*struct{ n int }{{leader}: {1}}

func main() {
	defer func() { fmt.Println(recover()) }()
	n := node{&log[string]{}, leader}
	add, size := n.add, sizer.size
	add("a", string([]byte("\x62")))
	i, done := 0, make(chan any, 1)
again:
	done <- []any{n, largest(follower, leader), nil}[i]
	select {
	case got, ok := <-done:
		switch got := got.(type) {
		case sizer:
			fmt.Println(size(got), ok)
		case fmt.Stringer, error:
			fmt.Println(got)
		}
	default:
	}
	if i++; i < 3 {
		goto again
	}
outer:
	for j := range total {
		switch {
		case j&^1 == 0:
			fallthrough
		default:
			i, names[[1]role{n.role}].n = j, i<<j
			continue outer
		}
	}
	fmt.Println(n.entries[:names[[1]role{leader}].n][0])
}
