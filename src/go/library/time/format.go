// Layouts, and the formatting of instants.

package time

const (
	Layout      = "01/02 03:04:05PM '06 -0700"
	ANSIC       = "Mon Jan _2 15:04:05 2006"
	UnixDate    = "Mon Jan _2 15:04:05 MST 2006"
	RubyDate    = "Mon Jan 02 15:04:05 -0700 2006"
	RFC822      = "02 Jan 06 15:04 MST"
	RFC822Z     = "02 Jan 06 15:04 -0700"
	RFC850      = "Monday, 02-Jan-06 15:04:05 MST"
	RFC1123     = "Mon, 02 Jan 2006 15:04:05 MST"
	RFC1123Z    = "Mon, 02 Jan 2006 15:04:05 -0700"
	RFC3339     = "2006-01-02T15:04:05Z07:00"
	RFC3339Nano = "2006-01-02T15:04:05.999999999Z07:00"
	Kitchen     = "3:04PM"
	Stamp       = "Jan _2 15:04:05"
	StampMilli  = "Jan _2 15:04:05.000"
	StampMicro  = "Jan _2 15:04:05.000000"
	StampNano   = "Jan _2 15:04:05.000000000"
	DateTime    = "2006-01-02 15:04:05"
	DateOnly    = "2006-01-02"
	TimeOnly    = "15:04:05"
)

// firstOf returns the first of the blank-terminated names that text starts with, or "".
func firstOf(text, names string) string {
	start := 0
	for end := 0; end < len(names); end++ {
		if names[end] == ' ' {
			if end-start <= len(text) && text[:end-start] == names[start:end] {
				return names[start:end]
			}
			start = end + 1
		}
	}
	return ""
}

// element returns the layout element that the layout starts with, or "" if it starts with literal text.
func element(layout string) string {
	switch layout[0] {
	case 'J', 'M':
		name := firstOf(layout, "January Monday Jan Mon MST ")
		if (name == "Jan" || name == "Mon") && len(layout) > 3 && 'a' <= layout[3] && layout[3] <= 'z' {
			return ""
		}
		return name
	case '0':
		return firstOf(layout, "01 02 03 04 05 06 002 ")
	case '1', '2', '3', '4', '5':
		return firstOf(layout, "15 2006 "+layout[:1]+" ")
	case '_':
		if firstOf(layout, "_2006 ") == "" {
			return firstOf(layout, "_2 __2 ")
		}
	case 'P', 'p':
		return firstOf(layout, "PM pm ")
	case '-', 'Z':
		if offset := firstOf(layout[1:], "070000 07:00:00 0700 07:00 07 "); offset != "" {
			return layout[:1+len(offset)]
		}
	case '.', ',':
		digits, _ := cutDigits(layout[1:])
		for i := range digits {
			if digits[i] != digits[0] {
				return ""
			}
		}
		if digits != "" && (digits[0] == '0' || digits[0] == '9') {
			return layout[:1+len(digits)]
		}
	}
	return ""
}

func (t Time) Format(layout string) string {
	t = t.shown()
	text := ""
	for layout != "" {
		if name := element(layout); name != "" {
			text, layout = text+t.formatElement(name), layout[len(name):]
		} else {
			text, layout = text+layout[:1], layout[1:]
		}
	}
	return text
}

func (t Time) AppendFormat(b []byte, layout string) []byte { return append(b, t.Format(layout)...) }

func (t Time) formatElement(name string) string {
	switch name {
	case "2006":
		return padded(t.Year(), 4)
	case "06":
		return padded(max(t.Year(), -t.Year())%100, 2)
	case "January":
		return t.Month().String()
	case "Jan":
		return t.Month().String()[:3]
	case "1", "01":
		return padded(int(t.Month()), len(name))
	case "Monday":
		return t.Weekday().String()
	case "Mon":
		return t.Weekday().String()[:3]
	case "2", "02":
		return padded(t.Day(), len(name))
	case "_2":
		return rightAligned(t.Day(), 2)
	case "002":
		return padded(t.YearDay(), 3)
	case "__2":
		return rightAligned(t.YearDay(), 3)
	case "15":
		return padded(t.Hour(), 2)
	case "3", "03":
		return padded((t.Hour()+11)%12+1, len(name))
	case "4", "04":
		return padded(t.Minute(), len(name))
	case "5", "05":
		return padded(t.Second(), len(name))
	case "PM", "pm":
		if t.Hour() >= 12 {
			return name
		} else if name == "PM" {
			return "AM"
		}
		return "am"
	case "MST":
		if zone, _ := t.Zone(); zone != "" {
			return zone
		}
		return t.formatOffset("-0700")
	}
	if name[0] == '-' || name[0] == 'Z' {
		return t.formatOffset(name)
	}
	digits := padded(t.Nanosecond(), 9)[:min(len(name)-1, 9)]
	for name[1] == '9' && digits != "" && digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	if digits == "" {
		return ""
	}
	return name[:1] + digits
}

func rightAligned(n, width int) string {
	text := padded(n, 1)
	return "  "[:width-len(text)] + text
}

func (t Time) formatOffset(name string) string {
	_, offset := t.Zone()
	if offset == 0 && name[0] == 'Z' {
		return "Z"
	}
	sign, colon := "+", ""
	if offset <= -60 {
		sign, offset = "-", -offset
	}
	if len(name) > 3 && name[3] == ':' {
		colon = ":"
	}
	text := sign + padded(offset/3600, 2)
	if len(name) > 3 {
		text += colon + padded(offset/60%60, 2)
	}
	if len(name) > 6 {
		text += colon + padded(offset%60, 2)
	}
	return text
}

func (t Time) String() string {
	t = t.shown()
	text := t.Format("2006-01-02 15:04:05.999999999 -0700 MST")
	if !t.monotonic {
		return text
	}
	// Go's monotonic clock is positive when main starts.
	sign, reading := " m=+", int(t.nsec+1)
	if reading < 0 {
		sign, reading = " m=-", -reading
	}
	return text + sign + padded(reading/1e9, 1) + "." + padded(reading%1e9, 9)
}

func (t Time) GoString() string {
	t = t.shown()
	text := "time.Date(" + padded(t.Year(), 1) + ", time." + t.Month().String()
	for _, n := range [...]int{t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond()} {
		text += ", " + padded(n, 1)
	}
	if loc := t.Location(); loc != UTC && loc != Local {
		return text + ", time.Location(" + quoted(loc.name) + "))"
	}
	return text + ", time." + t.Location().name + ")"
}
