// The built-in functions print and println, the text of a panic, and the program's output.

package builtin

// write appends text to the program's output in one step, and returns its length.
func write(text string) int

// printText returns what print writes for the value.
func printText(value any) string

// panicValueText returns what an unrecovered panic writes for the value, without calling its methods.
func panicValueText(value any) string

// caller returns the function and line of the innermost call in the program's own code, after skipping skip such
// calls. The line is 0 if there is none.
func caller(skip int) (function, line int)

// isExiting reports whether runtime.Goexit is running the deferred calls of the goroutine.
func isExiting() bool

func print(a ...any) {
	text := ""
	for _, value := range a {
		text += printText(value)
	}
	write(text)
}

func println(a ...any) {
	text := ""
	for i, value := range a {
		if i > 0 {
			text += " "
		}
		text += printText(value)
	}
	write(text + "\n")
}

func panicText(v any) string {
	if err, ok := v.(error); ok {
		v = err.Error()
	} else if stringer, ok := v.(interface{ String() string }); ok {
		v = stringer.String()
	}
	return panicValueText(v)
}
