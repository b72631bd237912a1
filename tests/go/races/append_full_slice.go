// Appends to a full slice only read it.
package main

func main() {
	s := []int{1}
	done := make(chan bool)
	go func() {
		_ = append(s, 1)
		done <- true
	}()
	_ = append(s, s...)
	<-done
}
