//go:debug asynctimerchan=1

// Stop and Reset leave a value in the channel of a timer or ticker.
package main

import (
	"fmt"
	"time"
)

const short, long = 5 * time.Millisecond, 60 * time.Millisecond

func holds(c <-chan time.Time) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func expired() *time.Timer {
	timer := time.NewTimer(short)
	time.Sleep(long)
	return timer
}

func ticked() *time.Ticker {
	ticker := time.NewTicker(short)
	time.Sleep(long)
	return ticker
}

func main() {
	timer := time.NewTimer(time.Hour)
	fmt.Println("pending", len(timer.C), cap(timer.C), timer.Stop(), timer.Stop(), holds(timer.C))
	timer = expired()
	fmt.Println("stop", len(timer.C), timer.Stop(), len(timer.C), holds(timer.C))
	timer = expired()
	fmt.Println("reset", timer.Reset(time.Hour), holds(timer.C), timer.Stop())
	timer = expired()
	timer.Reset(short)
	time.Sleep(long)
	fmt.Println("fired twice", holds(timer.C), holds(timer.C), timer.Stop())
	ticker := ticked()
	ticker.Stop()
	fmt.Println("ticker stop", len(ticker.C), cap(ticker.C), holds(ticker.C), holds(ticker.C))
	ticker = ticked()
	ticker.Reset(time.Hour)
	fmt.Println("ticker reset", holds(ticker.C), holds(ticker.C))
	fmt.Println("others", cap(time.After(time.Hour)), cap(time.Tick(time.Hour)))
}
