// A range with values reads the elements.
package main

import "fmt"

func main() {
	s := []int{1, 2}
	done := make(chan bool)
	go func() {
		s[1] = 3
		done <- true
	}()
	for _, v := range s {
		fmt.Println(v)
	}
	<-done
}
