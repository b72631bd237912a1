// Scanning strings, with its errors.
package main

import "fmt"

func main() {
	for _, input := range []string{"12 ab 1.5 true", "0x1f\nab 1e3 F", "-7 ab", "", "x", "1 a b", "99999999999999999999", "1 a 2 tru", "1 a 2 t rest"} {
		n, word, x, ok := 0, "", 0.0, false
		count, err := fmt.Sscan(input, &n, &word, &x, &ok)
		fmt.Println(count, err, n, word, x, ok)
		fmt.Println(fmt.Sscanln(input, &n, &word, &x, &ok))
	}
	for _, c := range [][2]string{{"mr-3-4", "mr-%d-%d"}, {"1234", "%2d%d"}, {"1 2", "%d,%d"}, {"1,2", "%d %d"}, {"1\n2", "%d %d"},
		{"1 \n 2", "%d\n%d"}, {"1", "%d:%d"}, {"1%ff", "%d%%%x"}, {"1 2", "%d"}, {"1 2 3", "%d %d %d"}, {"a b", "%c%c"}} {
		a, b := 0, 0
		count, err := fmt.Sscanf(c[0], c[1], &a, &b)
		fmt.Println(count, err, a, b)
	}
}
