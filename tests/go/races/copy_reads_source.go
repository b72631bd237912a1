// Copy reads its source.
package main

func main() {
	s := []int{1, 2}
	done := make(chan bool)
	go func() {
		s[1] = 3
		done <- true
	}()
	copy(make([]int, 2), s)
	<-done
}
