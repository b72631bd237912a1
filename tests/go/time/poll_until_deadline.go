// A loop that sleeps until a deadline has finitely many states.
package main

import (
	"time"
)

func main() {
	for deadline := time.Now().Add(time.Second); time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
	}
}
