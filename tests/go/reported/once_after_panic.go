// A Once counts as done even if its function panics.
package main

import (
	"fmt"
	"sync"
)

func main() {
	var once sync.Once
	func() {
		defer func() { fmt.Println(recover()) }()
		once.Do(func() { panic("no configuration") })
	}()
	once.Do(func() { fmt.Println("second call") })
	fmt.Println("done")
}
