// The printing functions. The formatter is written in Rust; this file calls the methods of the operands for it.

package fmt

import (
	"builtin"
	"io"
)

type Stringer interface{ String() string }

type GoStringer interface{ GoString() string }

type Formatter interface{ Format(f State, verb rune) }

type State interface {
	Write(b []byte) (n int, err error)
	Width() (wid int, ok bool)
	Precision() (prec int, ok bool)
	Flag(c int) bool
}

func Print(a ...any) (n int, err error) { return builtin.write(render(stylePrint, "", a)), nil }

func Println(a ...any) (n int, err error) { return builtin.write(render(stylePrintln, "", a)), nil }

func Printf(format string, a ...any) (n int, err error) {
	return builtin.write(render(stylePrintf, format, a)), nil
}

func Sprint(a ...any) string { return render(stylePrint, "", a) }

func Sprintln(a ...any) string { return render(stylePrintln, "", a) }

func Sprintf(format string, a ...any) string { return render(stylePrintf, format, a) }

func Fprint(w io.Writer, a ...any) (n int, err error) { return w.Write([]byte(Sprint(a...))) }

func Fprintln(w io.Writer, a ...any) (n int, err error) { return w.Write([]byte(Sprintln(a...))) }

func Fprintf(w io.Writer, format string, a ...any) (n int, err error) {
	return w.Write([]byte(Sprintf(format, a...)))
}

func Append(b []byte, a ...any) []byte { return append(b, Sprint(a...)...) }

func Appendln(b []byte, a ...any) []byte { return append(b, Sprintln(a...)...) }

func Appendf(b []byte, format string, a ...any) []byte { return append(b, Sprintf(format, a...)...) }

func FormatString(state State, verb rune) string {
	text := "%"
	for _, flag := range " +-#0" {
		if state.Flag(int(flag)) {
			text += string(flag)
		}
	}
	if width, ok := state.Width(); ok {
		text += Sprint(width)
	}
	if precision, ok := state.Precision(); ok {
		text += "." + Sprint(precision)
	}
	return text + string(verb)
}

// How operands are laid out. native/fmt.rs has the same numbers.
const (
	stylePrint = iota
	stylePrintln
	stylePrintf
	styleErrorf
	stylePanic // like stylePrint, for the value with which a method panicked
)

// A call is a place in the output that a method of value fills. native/fmt.rs relies on the order of the fields.
type call struct {
	value     any
	method    string
	verb      rune
	flags     string
	width     int // -1 if there is none
	precision int // -1 if there is none
	result    string
	verbatim  bool   // whether the result is printed without applying the verb
	after     string // the text up to the next call
}

// layout formats the output from part number from on, and returns the text before the first call. It stops
// before an operand that the calls could change; next is the number of that part, or 0 at the end.
func layout(style int, format string, a []any, from int) (text string, calls []call, next int)

// fill returns the text that follows from the results of the calls.
func fill(calls []call) string

func isNilPointer(value any) bool

func render(style int, format string, a []any) string {
	text, calls, next := layout(style, format, a, 0)
	for calls != nil {
		for i := range calls {
			calls[i].run(style)
		}
		text += fill(calls)
		if next == 0 {
			break
		}
		var more string
		more, calls, next = layout(style, format, a, next)
		text += more
	}
	return text
}

func (c *call) run(style int) {
	defer func() {
		if cause := recover(); cause != nil {
			c.failed(style, cause)
		}
	}()
	switch c.method {
	case "Error":
		c.result = c.value.(error).Error()
	case "String":
		c.result = c.value.(Stringer).String()
	case "GoString":
		c.result = c.value.(GoStringer).GoString()
	default:
		c.verbatim = true
		c.value.(Formatter).Format(c, c.verb)
	}
}

func (c *call) failed(style int, cause any) {
	c.verbatim = true
	if isNilPointer(c.value) {
		c.result += "<nil>"
	} else if style == stylePanic {
		panic(cause)
	} else {
		text := render(stylePanic, "", []any{cause})
		c.result += "%!" + string(c.verb) + "(PANIC=" + c.method + " method: " + text + ")"
	}
}

func (c *call) Write(b []byte) (int, error) {
	c.result += string(b)
	return len(b), nil
}

func (c *call) Width() (int, bool) { return max(c.width, 0), c.width >= 0 }

func (c *call) Precision() (int, bool) { return max(c.precision, 0), c.precision >= 0 }

func (c *call) Flag(flag int) bool {
	for i := 0; i < len(c.flags); i++ {
		if int(c.flags[i]) == flag {
			return true
		}
	}
	return false
}
