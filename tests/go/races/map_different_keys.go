// Writes of different keys race.
package main

func main() {
	m := map[int]int{}
	done := make(chan bool)
	go func() {
		m[1] = 1
		done <- true
	}()
	delete(m, 2)
	<-done
}
