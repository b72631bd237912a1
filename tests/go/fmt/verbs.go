// Every verb with several flags, on numbers, strings and composite values.
package main

import (
	"fmt"
	"math"
)

type point struct {
	X    int
	name string
}

func row(value any, formats ...string) {
	for _, format := range formats {
		fmt.Printf("|"+format, value)
	}
	fmt.Println("|")
}

func main() {
	for _, n := range []any{0, -42, uint8(200), 'é', uint64(math.MaxUint64), int64(math.MinInt64)} {
		row(n, "%v", "%#v", "%+d", "% d", "%06d", "%-6d", "%8.4d", "%.0d", "%#b", "%#o", "%O", "%#08x", "%X", "%q", "%+q", "%#U", "%s")
	}
	fmt.Printf("%c %3c %c\n", 65, 'é', -1)
	for _, x := range []any{0.0, -2.5, 1e6, 1e21, 1.0 / 3, 5e-324, float32(0.1), math.Inf(1), math.NaN()} {
		row(x, "%v", "%+v", "%.0f", "%08.2f", "%+e", "%.3G", "%#g", "%#.0e", "% .1f", "%x", "%.1X", "%b", "%d")
	}
	for _, s := range []any{"", "héllo", "a\"`\n\xff\u200b", []byte("hi"), [2]byte{1, 2}} {
		row(s, "%v", "%#v", "%7s", "%-7.2s", "%07s", "%q", "%+q", "%#q", "%x", "% #X", "%.1x", "%d")
	}
	var none *point
	for _, v := range []any{nil, true, none, &point{1, "a"}, []int(nil), map[string]int(nil), []any{nil, 1, "a", none},
		map[uint64]bool{1 << 63: true, 1: false}, map[point]float64{{2, "a"}: 1, {1, "b"}: 2}, &[]int{1}, struct{ E error }{}} {
		row(v, "%v", "%+v", "%#v", "%T", "%4v", "%s")
	}
	for _, format := range []string{"%d", "%d %d %d", "%[2]d %[1]d", "%*d", "%-*d|", "%.*d", "%[3]d", "%[1]2d", "%[x]d", "%", "%!", "%5%", "%.", "%w %é"} {
		fmt.Printf(format, 4, 7)
		fmt.Println()
	}
	fmt.Print(1, 2, "a", "b", 3, nil, any("c"), any("d"), "\n")
	n, err := fmt.Println(string(fmt.Appendf(nil, "%03d", 7)), fmt.Sprintln(1, "a"))
	println(n, err == nil, 1e6, float32(0.1), uint8(3), "x")
}
