// Values, causes and cancellation in a tree of contexts.
package main

import (
	"context"
	"errors"
	"fmt"
)

func try(f func()) {
	defer func() { fmt.Println("recovered:", recover()) }()
	f()
}

type key string

func main() {
	root, cancelRoot := context.WithCancelCause(context.Background())
	valued := context.WithValue(root, key("user"), "ann")
	child, cancelChild := context.WithCancel(valued)
	sibling, cancelSibling := context.WithCancel(valued)
	detached := context.WithoutCancel(child)
	fmt.Println(child, context.TODO(), detached, context.WithValue(context.TODO(), "n", 1))
	fmt.Println(child.Value(key("user")), child.Value("user"), detached.Value(key("user")))
	fmt.Printf("%T %T %T\n", root, valued, context.Background())

	cancelSibling()
	fmt.Println(sibling.Err(), context.Cause(sibling), child.Err(), context.Cause(root))
	ran := make(chan string)
	stop := context.AfterFunc(child, func() { ran <- "callback" })
	unused := context.AfterFunc(child, func() { ran <- "stopped callback" })
	fmt.Println(unused(), unused())
	cancelRoot(errors.New("shutdown"))
	cancelChild()
	fmt.Println(<-ran, stop(), child.Err(), context.Cause(child), context.Cause(sibling))
	fmt.Println(detached.Err(), detached.Done() == nil, context.Cause(detached))
	late, cancelLate := context.WithCancel(child)
	defer cancelLate()
	fmt.Println(errors.Is(late.Err(), context.Canceled), context.Cause(late))

	try(func() { context.WithValue(root, []int{}, 1) })
	try(func() { context.WithValue(root, struct{ any }{[]int{}}, 1) })
	try(func() { context.WithValue(root, nil, 1) })
	try(func() { context.WithCancel(nil) })
}
