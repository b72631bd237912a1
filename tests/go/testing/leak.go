// A goroutine that a test leaves blocked is a leak.
package server

import "testing"

func TestReply(t *testing.T) {
	reply := make(chan int)
	go func() { reply <- 1 }()
}
