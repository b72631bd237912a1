// Instants: the clock, arithmetic, comparisons and time zones.

package time

import "builtin"

// A Time is nsec nanoseconds after second number sec, counted from the start of the year 1.
//
// In a reading of the clock (monotonic), sec is the start of the program and nsec is not limited to a second.
// Comparing two readings then takes one subtraction, which model checking can follow symbolically. The runtime
// writes the first three fields when a timer fires.
type Time struct {
	sec       int64
	nsec      int64
	monotonic bool
	loc       *Location // nil means Local in a reading of the clock, and UTC otherwise
}

const (
	unixEpoch    = 62135596800
	programStart = unixEpoch + 1257894000 // 2009-11-10 23:00:00 UTC
)

// now returns the nanoseconds since the program started.
func now() int64

// isSymbolic reports whether model checking has left the value of n open.
func isSymbolic(n int64) bool

// displayed returns n, which only becomes text. In model checking, a time that is still open is shown as early
// as it can be, and stays open.
func displayed(n int64) int64

// shown returns t for use in text.
func (t Time) shown() Time {
	t.nsec = displayed(t.nsec)
	return t
}

func Now() Time             { return Time{sec: programStart, nsec: now(), monotonic: true} }
func Since(t Time) Duration { return Now().Sub(t) }
func Until(t Time) Duration { return t.Sub(Now()) }

// divide returns the quotient rounded down, and the remainder, which is not negative.
func divide(a, b int64) (int64, int64) {
	if a < 0 && a%b != 0 {
		return a/b - 1, a%b + b
	}
	return a / b, a % b
}

func instant(sec, nsec int64, loc *Location) Time {
	if isSymbolic(nsec) {
		return Time{sec: sec, nsec: nsec, loc: loc} // like a reading of the clock, it must stay comparable
	}
	carry, nsec := divide(nsec, 1e9)
	return Time{sec: sec + carry, nsec: nsec, loc: loc}
}

// wall returns t without its monotonic reading, so that nsec is less than a second.
func (t Time) wall() Time {
	if t.monotonic {
		return t.Local()
	}
	return t
}

func Unix(sec, nsec int64) Time {
	if sec == 0 && isSymbolic(nsec) {
		return instant(programStart, nsec-(programStart-unixEpoch)*1e9, Local)
	}
	return instant(sec+unixEpoch, nsec, Local)
}

func UnixMilli(msec int64) Time { return Unix(msec/1e3, msec%1e3*1e6) }
func UnixMicro(usec int64) Time { return Unix(usec/1e6, usec%1e6*1e3) }

func (t Time) Unix() int64      { return t.since1970(1e9) }
func (t Time) UnixMilli() int64 { return t.since1970(1e6) }
func (t Time) UnixMicro() int64 { return t.since1970(1e3) }
func (t Time) UnixNano() int64  { return (t.sec-unixEpoch)*1e9 + t.nsec }

func (t Time) since1970(unit int64) int64 {
	// The offset makes the division round down without a branch.
	const offset = 3e18
	return (t.sec-unixEpoch)*(1e9/unit) + (t.nsec+offset)/unit - offset/unit
}

func (t Time) IsZero() bool { return t.sec == 0 && t.nsec == 0 }

func (t Time) Add(d Duration) Time {
	const limit = 1 << 61
	nsec := t.nsec + int64(d)
	if (t.monotonic || isSymbolic(nsec)) && -limit < d && d < limit && -limit < nsec && nsec < limit {
		t.nsec = nsec
		return t
	}
	t = t.wall()
	return instant(t.sec+int64(d/Second), t.nsec+int64(d%Second), t.loc)
}

func (t Time) Sub(u Time) Duration {
	switch sec := t.sec - u.sec; {
	case -4e9 < sec && sec < 4e9:
		return Duration(sec*1e9 + (t.nsec - u.nsec))
	case sec > 14e9:
		return longest
	case sec < -14e9:
		return shortest
	}
	t, u = t.wall(), u.wall()
	d := Duration((t.sec-u.sec)*1e9 + t.nsec - u.nsec)
	if t.sec > u.sec && (d < 0 || t.sec-u.sec > 10e9) {
		return longest
	}
	if t.sec < u.sec && (d > 0 || u.sec-t.sec > 10e9) {
		return shortest
	}
	return d
}

func (t Time) After(u Time) bool  { return t.Sub(u) > 0 }
func (t Time) Before(u Time) bool { return t.Sub(u) < 0 }
func (t Time) Equal(u Time) bool  { return t.Sub(u) == 0 }

func (t Time) Compare(u Time) int {
	switch d := t.Sub(u); {
	case d < 0:
		return -1
	case d > 0:
		return 1
	}
	return 0
}

// excess returns the time since the last multiple of d, counted from the zero time.
func (t Time) excess(d Duration) Duration {
	// Multiply sec by 1e9 bit by bit, modulo d, because the product needs more than 64 bits.
	_, sec := divide(t.sec, int64(d))
	var rest uint64
	for bit := 29; bit >= 0; bit-- {
		rest = rest * 2 % uint64(d)
		if int64(Second)>>bit&1 == 1 {
			rest = (rest + uint64(sec)) % uint64(d)
		}
	}
	return Duration((rest + uint64(t.nsec)) % uint64(d))
}

func (t Time) Truncate(d Duration) Time {
	if t = t.wall(); d <= 0 {
		return t
	}
	return t.Add(-t.excess(d))
}

func (t Time) Round(d Duration) Time {
	if t = t.wall(); d <= 0 {
		return t
	}
	excess := t.excess(d)
	if excess < d-excess {
		return t.Add(-excess)
	}
	return t.Add(d - excess)
}

// A Location has a fixed offset. The local zone is UTC.
type Location struct {
	name   string
	zone   string
	offset int
}

var (
	UTC   = &Location{"UTC", "UTC", 0}
	Local = &Location{"Local", "UTC", 0}
)

func FixedZone(name string, offset int) *Location { return &Location{name, name, offset} }

func LoadLocation(name string) (*Location, error) {
	if name == "Local" {
		return Local, nil
	}
	if name != "" && name != "UTC" {
		builtin.unsupported("the time zone " + quoted(name))
	}
	return UTC, nil
}

func (l *Location) String() string {
	if l == nil {
		return "UTC"
	}
	return l.name
}

func (t Time) UTC() Time   { return instant(t.sec, t.nsec, nil) }
func (t Time) Local() Time { return instant(t.sec, t.nsec, Local) }
func (t Time) IsDST() bool { return false }

func (t Time) In(loc *Location) Time {
	if loc == nil {
		panic("time: missing Location in call to Time.In")
	}
	if loc == UTC {
		loc = nil
	}
	return instant(t.sec, t.nsec, loc)
}

func (t Time) Location() *Location {
	if t.monotonic {
		return Local
	}
	if t.loc == nil {
		return UTC
	}
	return t.loc
}

func (t Time) Zone() (name string, offset int) {
	if t.loc == nil {
		return "UTC", 0
	}
	return t.loc.zone, t.loc.offset
}
