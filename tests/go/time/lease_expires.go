// Any amount of time can pass between two statements.
package main

import (
	"time"
)

func main() {
	expiry := time.Now().Add(time.Microsecond)
	if time.Now().After(expiry) {
		select {}
	}
}
