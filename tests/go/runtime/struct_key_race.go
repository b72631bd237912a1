// Using a struct as a key reads its fields.
package main

type point struct{ x, y int }

func main() {
	var p point
	done := make(chan bool)
	go func() {
		p.y = 1
		done <- true
	}()
	seen := map[point]bool{}
	seen[p] = true
	<-done
}
