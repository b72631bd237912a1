// A type of the program can be the parent of a context.
package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
)

type manual struct {
	context.Context
	done chan struct{}
}

func (m manual) Done() <-chan struct{} { return m.done }

func (m manual) Err() error {
	select {
	case <-m.done:
		return errors.New("closed by hand")
	default:
		return nil
	}
}

type wrapper struct{ context.Context }

func main() {
	base, cancelBase := context.WithCancel(context.Background())
	wrapped, cancel := context.WithCancel(wrapper{base})
	defer cancel()
	fmt.Println(wrapped, runtime.NumGoroutine())
	parent := manual{base, make(chan struct{})}
	child, cancel := context.WithCancel(parent)
	defer cancel()
	fmt.Println(runtime.NumGoroutine())
	close(parent.done)
	<-child.Done()
	fmt.Println(child.Err(), context.Cause(child), wrapped.Err())
	cancelBase()
	fmt.Println(wrapped.Err())
}
