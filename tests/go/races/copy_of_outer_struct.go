// A copy of a struct is a step if another goroutine can reach a struct inside it.
package main

type inner struct{ n int }
type outer struct{ part inner }

func set(part *inner) { part.n = 1 }

func main() {
	whole := &outer{}
	go set(&whole.part)
	if copied := *whole; copied.part.n == 1 {
		select {}
	}
}
