// Printing reads a struct in a slice behind an interface.
package main

import "fmt"

type entry struct{ term int }

func main() {
	log, done := []entry{{1}}, make(chan bool)
	go func() {
		log[0].term++
		done <- true
	}()
	_ = fmt.Sprint(struct{ state any }{log})
	<-done
}
