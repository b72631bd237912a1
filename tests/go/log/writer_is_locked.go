// A logger calls its writer under a lock.
package main

import "log"

type counter struct{ n int }

func (c *counter) Write(p []byte) (int, error) {
	c.n += len(p)
	return len(p), nil
}

func main() {
	l, done := log.New(&counter{}, "", 0), make(chan bool)
	go func() {
		l.Print("a")
		l.SetPrefix("p")
		done <- true
	}()
	l.Print("b")
	<-done
}
