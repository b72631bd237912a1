// Parsing of instants, and its errors.
package main

import (
	"fmt"
	"time"
)

func main() {
	for _, it := range [][2]string{
		{time.RFC3339, "2012-11-01T22:08:41+00:00"}, {time.RFC3339, "2012-11-01T22:08:41.25-05:30"}, {time.RFC3339Nano, "2012-11-01T22:08:41Z"},
		{"3 04 PM", "8 41 PM"}, {time.Kitchen, "12:05AM"}, {time.ANSIC, "8:41PM"}, {time.ANSIC, "Tue Nov  3 01:02:03 2009"},
		{time.RFC1123, "Mon, 02 Jan 2006 15:04:05 CET"}, {time.RFC822Z, "02 jan 70 15:04 +0100"}, {time.DateOnly, "2023-02-29"},
		{time.DateOnly, "2023-13-01"}, {time.DateOnly, "2023-1-01"}, {time.DateOnly, "2023-01-01x"}, {time.DateOnly, "2023/01/01"},
		{time.StampMilli, "Jan  2 15:04:05.007"}, {time.TimeOnly, "24:00:00"}, {"January 2, 2006", "March 15, 1999"},
	} {
		t, err := time.Parse(it[0], it[1])
		fmt.Println(t.Format(time.RFC3339Nano), err)
	}
	fmt.Println(time.ParseInLocation(time.DateTime, "2020-05-06 07:08:09", time.FixedZone("X", 7200)))
}
