// Len reads a map.
package main

import "fmt"

func main() {
	m := map[int]int{}
	done := make(chan bool)
	go func() {
		m[1] = 1
		done <- true
	}()
	fmt.Println(len(m))
	<-done
}
