// A string is a sequence of bytes, and may be cut inside a character.
package main

import "fmt"

func main() {
	s := "héllo"
	fmt.Println(s[:2]+s[2:] == s, len(s[:2]))
}
