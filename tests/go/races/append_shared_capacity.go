// Two appends write the same spare element.
package main

func main() {
	s := make([]int, 0, 4)
	done := make(chan bool)
	go func() {
		_ = append(s, 1)
		done <- true
	}()
	_ = append(s, 2)
	<-done
}
