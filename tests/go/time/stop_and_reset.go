// The results and effects of Stop and Reset since Go 1.23.
package main

import (
	"fmt"
	"time"
)

func main() {
	timer := time.NewTimer(time.Millisecond)
	time.Sleep(20 * time.Millisecond)
	fmt.Println(len(timer.C), cap(timer.C), timer.Reset(time.Hour), timer.Stop(), timer.Stop(), timer.Reset(0))
	fmt.Println((<-timer.C).IsZero(), timer.Stop())
	ticker := time.NewTicker(time.Hour)
	ticker.Stop()
	ticker.Reset(time.Millisecond)
	first, second := <-ticker.C, <-ticker.C
	fmt.Println(second.After(first), time.Tick(0) == nil)
	calls := make(chan int)
	call := time.AfterFunc(time.Hour, func() { calls <- 1 })
	fmt.Println(call.Stop(), call.Reset(0), <-calls, call.Reset(0), <-calls, call.C == nil)
	for _, misuse := range []func(){func() { ticker.Reset(0) }, func() { time.NewTicker(-1) }, func() { new(time.Timer).Stop() }, func() { new(time.Timer).Reset(1) }, func() { new(time.Ticker).Reset(1) }, new(time.Ticker).Stop} {
		func() { defer func() { fmt.Println(recover()) }(); misuse() }()
	}
}
