// The text form, rounding and parsing of durations.
package main

import (
	"fmt"
	"time"
)

func main() {
	const most = time.Duration(1<<63 - 1)
	for _, d := range []time.Duration{0, 1, 1500, -2500e3, 1e9, 61500e6, 3600e9, most, -most - 1} {
		fmt.Println(d, d.Round(time.Second), d.Truncate(time.Millisecond), d.Round(3), d.Abs(), d.Seconds(), d.Hours(), d.Microseconds())
	}
	for _, text := range []string{"0", "-1.5h", "+2m3.25s", ".5us", "1µs", "", "-", "3", "1x", ".s", "9223372036854775808ns", "-9223372036854775808ns", "1é"} {
		fmt.Println(time.ParseDuration(text))
	}
	fmt.Printf("%d %v %6s %T\n", time.Second, time.Minute, time.Millisecond, time.Hour)
}
