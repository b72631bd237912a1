// The parser of instants.

package time

import "builtin"

type ParseError struct {
	Layout     string
	Value      string
	LayoutElem string
	ValueElem  string
	Message    string
}

func (e *ParseError) Error() string {
	if e.Message != "" {
		return "parsing time " + quoted(e.Value) + e.Message
	}
	return "parsing time " + quoted(e.Value) + " as " + quoted(e.Layout) + ": cannot parse " +
		quoted(e.ValueElem) + " as " + quoted(e.LayoutElem)
}

// A parser holds the unread text and the fields that it has found.
type parser struct {
	rest                                   string
	year, month, day, hour, min, sec, nsec int
	half                                   string // "AM", "PM" or ""
	zone                                   string
	offset                                 int
	hasOffset                              bool
	failed                                 bool
	outOfRange                             string // the name of a field
}

func Parse(layout, value string) (Time, error) { return parse(layout, value, UTC, Local) }

func ParseInLocation(layout, value string, loc *Location) (Time, error) {
	return parse(layout, value, loc, loc)
}

func parse(layout, value string, fallback, local *Location) (Time, error) {
	p := parser{rest: value, month: 1, day: 1}
	for todo := layout; todo != ""; {
		name, before := element(todo), p.rest
		if name == "" {
			name = literalAt(todo)
			p.literal(name)
			before = p.rest
		} else {
			p.element(name, todo[len(name):])
		}
		if p.outOfRange != "" {
			return Time{}, &ParseError{layout, value, name, p.rest, ": " + p.outOfRange + " out of range"}
		}
		if p.failed {
			return Time{}, &ParseError{layout, value, name, before, ""}
		}
		todo = todo[len(name):]
	}
	if p.rest != "" {
		return Time{}, &ParseError{layout, value, "", p.rest, ": extra text: " + quoted(p.rest)}
	}
	if month := Month(p.month); p.day < 1 || int64(p.day) > daysBefore(p.year, month+1)-daysBefore(p.year, month) {
		return Time{}, &ParseError{layout, value, "", "", ": day out of range"}
	}
	if p.half == "PM" && p.hour < 12 || p.half == "AM" && p.hour == 12 {
		p.hour = (p.hour + 12) % 24
	}
	return Date(p.year, Month(p.month), p.day, p.hour, p.min, p.sec, p.nsec, p.location(fallback, local)), nil
}

func (p *parser) location(fallback, local *Location) *Location {
	switch {
	case p.zone == "UTC":
		return UTC
	case p.zone == "" && !p.hasOffset:
		return fallback
	case (p.zone == "" || p.zone == local.zone) && (!p.hasOffset || p.offset == local.offset):
		return local
	}
	return FixedZone(p.zone, p.offset)
}

// literalAt returns the text before the first element of a layout.
func literalAt(layout string) string {
	end := 1
	for end < len(layout) && element(layout[end:]) == "" {
		end++
	}
	return layout[:end]
}

// take removes a prefix if it is there.
func (p *parser) take(prefix string) bool {
	found := len(prefix) <= len(p.rest) && p.rest[:len(prefix)] == prefix
	if found {
		p.rest = p.rest[len(prefix):]
	}
	return found
}

// literal reads fixed text, in which a run of blanks matches any run of blanks.
func (p *parser) literal(text string) {
	for i := 0; i < len(text) && !p.failed; i++ {
		if text[i] != ' ' {
			p.failed = !p.take(text[i : i+1])
		} else if i == 0 || text[i-1] != ' ' {
			p.failed = p.rest != "" && p.rest[0] != ' '
			for p.take(" ") {
			}
		}
	}
}

// digits reads a number that has from least to most digits.
func (p *parser) digits(least, most int) (n int) {
	count := 0
	for ; count < most && isDigit(p.rest, count); count++ {
		n = n*10 + int(p.rest[count]-'0')
	}
	p.rest, p.failed = p.rest[count:], p.failed || count < least
	return n
}

// field reads a number of one or two digits, and checks its range.
func (p *parser) field(name string, digits, least, most int) int {
	n := p.digits(digits, 2)
	if !p.failed && (n < least || n > most) {
		p.outOfRange = name
	}
	return n
}

// named reads one of the names in any case, or only its first three letters, and returns its index.
func (p *parser) named(names string, short bool) int {
	for index := 0; nameAt(names, index) != ""; index++ {
		name, same := nameAt(names, index), 0
		if short {
			name = name[:3]
		}
		for same < min(len(name), len(p.rest)) && name[same]|0x20 == p.rest[same]|0x20 {
			same++
		}
		if same == len(name) {
			p.rest = p.rest[same:]
			return index
		}
	}
	p.failed = true
	return 0
}

// element reads the value of a layout element, which the layout text after follows.
func (p *parser) element(name, after string) {
	switch name {
	case "2006":
		p.year = p.digits(4, 4)
	case "06":
		p.year = 1969 + (p.digits(2, 2)+31)%100
	case "January", "Jan":
		p.month = 1 + p.named(monthNames, name == "Jan")
	case "Monday", "Mon":
		p.named(weekdayNames, name == "Mon")
	case "1", "01":
		p.month = p.field("month", len(name), 1, 12)
	case "2", "02":
		p.day = p.digits(len(name), 2)
	case "_2":
		p.take(" ")
		p.day = p.digits(1, 2)
	case "15":
		p.hour = p.field("hour", 1, 0, 23)
	case "3", "03":
		p.hour = p.field("hour", len(name), 0, 12)
	case "4", "04":
		p.min = p.field("minute", len(name), 0, 59)
	case "5", "05":
		p.sec = p.field("second", len(name), 0, 59)
		if after == "" || after[0] != '.' && after[0] != ',' || element(after) == "" {
			p.fraction(".9")
		}
	case "PM", "pm":
		if p.take(name) {
			p.half = "PM"
		} else {
			p.half, p.failed = "AM", !(name == "PM" && p.take("AM") || name == "pm" && p.take("am"))
		}
	case "MST":
		p.zoneName()
	case "002", "__2":
		builtin.unsupported("parsing the day of the year")
	default:
		if name[0] == '-' || name[0] == 'Z' {
			p.zoneOffset(name)
		} else {
			p.fraction(name)
		}
	}
}

func (p *parser) fraction(name string) {
	if !isDigit(p.rest, 1) || !p.take(".") && !p.take(",") {
		p.failed = p.failed || name[1] == '0'
		return
	}
	digits, _ := cutDigits(p.rest)
	if name[1] == '0' {
		p.failed, digits = len(digits) < len(name)-1, digits[:min(len(digits), len(name)-1)]
	}
	scaled := parser{rest: digits + "00000000"}
	p.nsec, p.rest = scaled.digits(9, 9), p.rest[len(digits):]
}

func (p *parser) zoneName() {
	end := 0
	for end < len(p.rest) && 'A' <= p.rest[end] && p.rest[end] <= 'Z' {
		end++
	}
	p.zone, p.rest = p.rest[:end], p.rest[end:]
	if (end == 0 || p.zone == "GMT") && firstOf(p.rest, "+ - ") != "" {
		builtin.unsupported("parsing an offset as the name of a time zone")
	}
	p.failed = end != 3 && (end < 4 || end > 5 || p.zone[end-1] != 'T')
}

func (p *parser) zoneOffset(name string) {
	if name[0] == 'Z' && p.take("Z") {
		p.zone = "UTC"
		return
	}
	negative := p.take("-")
	p.failed, p.hasOffset = !negative && !p.take("+"), true
	p.offset = 3600 * p.field("time zone offset hour", 2, 0, 24)
	colons := len(name) > 3 && name[3] == ':'
	if len(name) > 3 {
		p.failed = p.failed || colons && !p.take(":")
		p.offset += 60 * p.field("time zone offset minute", 2, 0, 60)
	}
	if len(name) > 6 {
		p.failed = p.failed || colons && !p.take(":")
		p.offset += p.field("time zone offset second", 2, 0, 60)
	}
	if negative {
		p.offset = -p.offset
	}
}
