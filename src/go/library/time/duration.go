// Durations: their units, rounding, text form and parser.

package time

import "errors"

type Duration int64

const (
	Nanosecond  Duration = 1
	Microsecond Duration = 1e3
	Millisecond Duration = 1e6
	Second      Duration = 1e9
	Minute      Duration = 60e9
	Hour        Duration = 3600e9

	longest  Duration = 1<<63 - 1
	shortest Duration = -1 << 63
)

func (d Duration) Nanoseconds() int64  { return int64(d) }
func (d Duration) Microseconds() int64 { return int64(d / Microsecond) }
func (d Duration) Milliseconds() int64 { return int64(d / Millisecond) }
func (d Duration) Seconds() float64    { return d.in(Second) }
func (d Duration) Minutes() float64    { return d.in(Minute) }
func (d Duration) Hours() float64      { return d.in(Hour) }

// inUnits is d.in(unit) as one operation, which model checking can compare with a bound because it is monotonic in d.
func inUnits(d, unit Duration) float64

func (d Duration) in(unit Duration) float64 {
	if isSymbolic(int64(d)) {
		return inUnits(d, unit)
	}
	return float64(d/unit) + float64(d%unit)/float64(unit)
}

func (d Duration) Abs() Duration {
	if d == shortest {
		return longest
	}
	if d < 0 {
		return -d
	}
	return d
}

func (d Duration) Truncate(m Duration) Duration {
	if m <= 0 {
		return d
	}
	return d / m * m
}

func (d Duration) Round(m Duration) Duration {
	switch {
	case m <= 0:
		return d
	case d > longest-m/2 || d < shortest+m/2:
		return d.roundNearLimit(m)
	case d < 0:
		return (d - m/2) / m * m
	}
	return (d + m/2) / m * m
}

func (d Duration) roundNearLimit(m Duration) Duration {
	switch {
	case (d % m).Abs() < m-m/2:
		return d.Truncate(m)
	case d < 0 && d.Truncate(m) >= shortest+m:
		return d.Truncate(m) - m
	case d < 0:
		return shortest
	case d.Truncate(m) <= longest-m:
		return d.Truncate(m) + m
	}
	return longest
}

func (d Duration) String() string {
	d = Duration(displayed(int64(d)))
	sign, n := "", uint64(d)
	if d < 0 {
		sign, n = "-", -n
	}
	switch {
	case n == 0:
		return "0s"
	case n < 1e3:
		return sign + padded(int(n), 1) + "ns"
	case n < 1e6:
		return sign + padded(int(n/1e3), 1) + fraction(int(n%1e3), 3) + "µs"
	case n < 1e9:
		return sign + padded(int(n/1e6), 1) + fraction(int(n%1e6), 6) + "ms"
	}
	seconds := int(n / 1e9)
	if seconds >= 3600 {
		sign += padded(seconds/3600, 1) + "h"
	}
	if seconds >= 60 {
		sign += padded(seconds/60%60, 1) + "m"
	}
	return sign + padded(seconds%60, 1) + fraction(int(n%1e9), 9) + "s"
}

// padded returns n in decimal, with at least width digits.
func padded(n, width int) string {
	if n < 0 {
		return "-" + padded(-n, width)
	}
	text := ""
	for ; n > 0 || len(text) < width; n /= 10 {
		text = "0123456789"[n%10:n%10+1] + text
	}
	return text
}

// fraction returns a point and the width digits of n without trailing zeros, or "" if n is 0.
func fraction(n, width int) string {
	if n == 0 {
		return ""
	}
	for ; n%10 == 0; n /= 10 {
		width--
	}
	return "." + padded(n, width)
}

func isDigit(text string, at int) bool { return at < len(text) && '0' <= text[at] && text[at] <= '9' }

// cutDigits splits text after its leading digits.
func cutDigits(text string) (digits, rest string) {
	end := 0
	for isDigit(text, end) {
		end++
	}
	return text[:end], text[end:]
}

func quoted(text string) string {
	const hex = "0123456789abcdef"
	result := `"`
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c < ' ' || c >= 0x80:
			result += `\x` + hex[c/16:c/16+1] + hex[c%16:c%16+1]
		case c == '"' || c == '\\':
			result += `\` + text[i:i+1]
		default:
			result += text[i : i+1]
		}
	}
	return result + `"`
}

func unitNamed(name string) Duration {
	switch name {
	case "ns":
		return Nanosecond
	case "us", "\u00b5s", "\u03bcs":
		return Microsecond
	case "ms":
		return Millisecond
	case "s":
		return Second
	case "m":
		return Minute
	case "h":
		return Hour
	}
	return 0
}

// amount returns the nanoseconds in whole.decimals units, and false if there are more than 1<<63.
func amount(whole, decimals string, unit uint64) (uint64, bool) {
	var n, part uint64
	for _, c := range whole {
		if n > 1<<63/10 {
			return 0, false
		}
		n = n*10 + uint64(c-'0')
	}
	scale := 1.0
	for _, c := range decimals {
		if part < 1<<63/10 {
			part, scale = part*10+uint64(c-'0'), scale*10
		}
	}
	total := n*unit + uint64(float64(part)*(float64(unit)/scale))
	return total, n <= 1<<63/unit && total <= 1<<63
}

func ParseDuration(s string) (Duration, error) {
	invalid, rest := errors.New("time: invalid duration "+quoted(s)), s
	if rest != "" && (rest[0] == '-' || rest[0] == '+') {
		rest = rest[1:]
	}
	if rest == "0" {
		return 0, nil
	}
	var total uint64
	for more := true; more; more = rest != "" {
		var whole, decimals string
		if whole, rest = cutDigits(rest); rest != "" && rest[0] == '.' {
			decimals, rest = cutDigits(rest[1:])
		}
		end := 0
		for end < len(rest) && rest[end] != '.' && !isDigit(rest, end) {
			end++
		}
		unit := unitNamed(rest[:end])
		switch {
		case whole+decimals == "":
			return 0, invalid
		case end == 0:
			return 0, errors.New("time: missing unit in duration " + quoted(s))
		case unit == 0:
			return 0, errors.New("time: unknown unit " + quoted(rest[:end]) + " in duration " + quoted(s))
		}
		n, ok := amount(whole, decimals, uint64(unit))
		if !ok || n > 1<<63-total {
			return 0, invalid
		}
		total, rest = total+n, rest[end:]
	}
	if s[0] == '-' {
		return -Duration(total), nil
	}
	if total == 1<<63 {
		return 0, invalid
	}
	return Duration(total), nil
}
