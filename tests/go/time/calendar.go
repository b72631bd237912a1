// Dates, zones, arithmetic and layouts.
package main

import (
	"fmt"
	"time"
)

func main() {
	var zero time.Time
	east := time.FixedZone("IST", 19800)
	leap := time.Date(2024, time.February, 29, 23, 4, 5, 120000, time.UTC)
	for _, t := range []time.Time{zero, leap, leap.In(east), time.Date(-5, 14, 32, 25, -1, 0, 0, time.FixedZone("", -3600)), time.Unix(-1, -5).UTC()} {
		fmt.Println(t, t.IsZero(), t.Unix(), t.UnixMilli(), t.Weekday(), t.YearDay(), t.Location())
		fmt.Println(t.ISOWeek())
		fmt.Println(t.AddDate(1, 0, 0), t.Add(-90*time.Minute), t.Truncate(time.Hour), t.Round(7*time.Millisecond))
		fmt.Println(t.Sub(leap), leap.Sub(t), t.Compare(leap), t.Equal(leap), t == leap)
		fmt.Println(t.Format("Monday Mon Month January Jan 1 01 2 02 _2 __2 002 _2006 06 15 3 03 4 04 5 05 PM pm MST"))
		fmt.Println(t.Format("-07 -0700 -07:00 -070000 -07:00:00 Z07 Z07:00 .000 ,999999 .9 .01"), t.Format(time.RFC3339Nano))
	}
	fmt.Printf("%#v %v %d %v %v\n", leap, leap.Month(), leap.Month(), time.Month(13), time.Weekday(-1))
	now := time.Now()
	fmt.Println(now.Add(time.Hour).Sub(now), now.Round(0).Equal(now), now.After(leap.AddDate(-100, 0, 0)), time.Unix(0, now.UnixNano()).Equal(now))
}
