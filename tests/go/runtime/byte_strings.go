// Strings are bytes, which need not be valid UTF-8.
package main

import "fmt"

func main() {
	s := "a€b"
	fmt.Println(s[:2]+s[2:] == s, len(s[:2]), s[:2] < s[:3])
	for i, r := range s[:3] + "\xffz\xed\xa0\x80" {
		fmt.Print(i, ":", r, " ")
	}
	fmt.Println([]rune(s[2:]), []byte(s[2:]), []byte(string([]rune{-1, 0xd800, 'x'})))
	fmt.Print(s[:2])
	fmt.Println(s[2:])

	seen := map[string]int{"\xfe": 1, "\xff": 2, "\ufffd": 3}
	fmt.Println(len(seen), seen[string([]byte{0xff})], seen[string(rune(0x110000))])

	buffer := make([]byte, 3)
	fmt.Println(copy(buffer, s), buffer, append(buffer, "\x00é"...), []byte("") == nil)
}
