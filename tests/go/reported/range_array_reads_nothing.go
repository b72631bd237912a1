// Neither len nor a range without a value reads the array, so they do not race with a write.
package main

import "fmt"

func main() {
	var votes [3]int
	done := make(chan bool)
	go func() {
		votes[1] = 1
		done <- true
	}()
	total := len(votes)
	for i := range votes {
		total += i
	}
	<-done
	fmt.Println(total)
}
