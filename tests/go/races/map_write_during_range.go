// Every iteration of a range reads the map.
package main

func main() {
	m := map[int]int{1: 1, 2: 2}
	started := make(chan bool, 2)
	done := make(chan bool)
	go func() {
		<-started
		m[1] = 3
		done <- true
	}()
	for range m {
		started <- true
	}
	<-done
}
