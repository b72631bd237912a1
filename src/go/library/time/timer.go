// Sleeping, timers and tickers, with the semantics of the program's version of Go.

package time

// The runtime reads the fields of a Timer and a Ticker by position.
type Timer struct {
	C      <-chan Time
	number int64 // the runtime's number for the timer; 0 if it was never started
	f      func()
}

type Ticker struct {
	C      <-chan Time
	number int64
}

func Sleep(d Duration)

func startTimer(t *Timer, d Duration)
func startTicker(t *Ticker, d Duration)
func startFunc(t *Timer, d Duration, f func())
func (t *Timer) stop() bool
func (t *Timer) reset(d Duration) bool
func (t *Ticker) stop() bool
func (t *Ticker) reset(d Duration) bool

// keepStale makes the channel an ordinary buffered one, as before Go 1.23: Stop and Reset leave its value, and len
// and cap show it. For later versions, the compiler omits the call.
func (t *Timer) keepStale()
func (t *Ticker) keepStale()

func NewTimer(d Duration) *Timer {
	timer := &Timer{C: make(chan Time, 1)}
	timer.keepStale()
	startTimer(timer, d)
	return timer
}

func After(d Duration) <-chan Time { return NewTimer(d).C }

func AfterFunc(d Duration, f func()) *Timer {
	if f == nil {
		f = startNil
	}
	timer := &Timer{f: f}
	startFunc(timer, d, f)
	return timer
}

// startNil ends the program as Go does when a timer without a function fires.
func startNil() {
	var f func()
	go f()
}

func (t *Timer) Stop() bool            { return t.stop() }
func (t *Timer) Reset(d Duration) bool { return t.reset(d) }

func NewTicker(d Duration) *Ticker {
	ticker := &Ticker{C: make(chan Time, 1)}
	ticker.keepStale()
	startTicker(ticker, d)
	return ticker
}

func Tick(d Duration) <-chan Time {
	if d <= 0 {
		return nil
	}
	return NewTicker(d).C
}

func (t *Ticker) Stop()            { t.stop() }
func (t *Ticker) Reset(d Duration) { t.reset(d) }
