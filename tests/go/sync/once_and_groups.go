// Once, OnceFunc, WaitGroup and RLocker, with their panics.
package main

import (
	"fmt"
	"runtime"
	"sync"
)

func try(f func()) {
	defer func() { fmt.Println("recovered:", recover()) }()
	f()
}

func main() {
	var once sync.Once
	try(func() { once.Do(func() { panic("first") }) })
	once.Do(func() { fmt.Println("not reached") })
	calls := 0
	failing := sync.OnceFunc(func() { calls++; panic("again") })
	try(failing)
	try(failing)
	counting := sync.OnceFunc(func() { calls += 10 })
	counting()
	counting()
	fmt.Println(calls)

	var wg sync.WaitGroup
	squares := make([]int, 3)
	for i := range squares {
		wg.Go(func() { squares[i] = i * i })
	}
	wg.Go(runtime.Goexit)
	wg.Wait()
	fmt.Println(squares)
	try(wg.Done)

	var rw sync.RWMutex
	reader := rw.RLocker()
	reader.Lock()
	fmt.Println(rw.TryLock(), rw.TryRLock())
	reader.Unlock()
	rw.RUnlock()
	var writer sync.Locker = &rw
	writer.Lock()
	fmt.Println(rw.TryRLock())
}
