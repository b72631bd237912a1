// A goroutine waits for a context that is never canceled.
package main

import "context"

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	_ = cancel
	go func() { <-ctx.Done() }()
}
