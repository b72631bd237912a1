// Panics inside deferred calls, and which call of recover stops which panic.
package main

import (
	"fmt"
	"runtime"
)

func report(name string) {
	fmt.Println(name, recover())
}

func indirect() any { return recover() }

func replaced() {
	defer report("replaced")
	defer func() { panic("second") }()
	panic("first")
}

func innerRecovered() {
	defer report("outer")
	defer func() {
		defer report("inner")
		panic("second")
	}()
	panic("first")
}

func notDirect() {
	defer report("direct")
	defer func() { fmt.Println("indirect", indirect()) }()
	defer func() {
		defer report("at a normal return")
	}()
	panic("value")
}

func again() (result int) {
	defer func() {
		result = recover().(int) + 1
		fmt.Println("twice", recover())
	}()
	defer func() { panic(recover().(int) + 1) }()
	panic(1)
}

func nilDeferred() {
	defer report("nil deferred")
	var f func()
	defer f()
	fmt.Println("after the defer")
}

func nilDeferredInPanic() {
	defer report("nil deferred in a panic")
	var f func()
	defer f()
	panic("lost")
}

func exits(body func()) {
	done := make(chan bool)
	go func() {
		defer close(done)
		body()
		fmt.Println("not reached")
	}()
	<-done
}

func main() {
	replaced()
	innerRecovered()
	notDirect()
	fmt.Println(again())
	nilDeferred()
	nilDeferredInPanic()
	exits(func() {
		defer report("during Goexit")
		defer report("panic during Goexit")
		defer func() { panic("late") }()
		runtime.Goexit()
	})
	exits(func() {
		defer report("Goexit during a panic")
		defer func() { runtime.Goexit() }()
		panic("dropped")
	})
	func() {
		defer report("nil")
		panic(nil)
	}()
	func() {
		defer report("after a deferred recover")
		defer func() { defer recover() }()
		defer recover()
		panic("stopped")
	}()
	report("none left")
}
