// Copy reads only the elements that fit, and len and a range over indices read none.
package main

import "fmt"

func main() {
	s := []int{1, 2}
	var a [2]int
	done := make(chan bool)
	go func() {
		s[1], a[1] = 3, 3
		done <- true
	}()
	copy(make([]int, 1), s)
	for i := range s {
		fmt.Println(i, len(s), len(a))
	}
	for i := range a {
		fmt.Println(i)
	}
	<-done
}
