// Loggers. A message to standard output or standard error takes one step, and orders goroutines as Go's mutex does.

package log

import (
	"builtin"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

const (
	Ldate = 1 << iota
	Ltime
	Lmicroseconds
	Llongfile // like Lshortfile, because a program has no path
	Lshortfile
	LUTC
	Lmsgprefix
	LstdFlags = Ldate | Ltime
)

type Logger struct {
	mu       sync.Mutex // held during a call of the writer
	changed  sync.clock
	settings settings // accessed only in sections
}

type settings struct {
	out     io.Writer
	prefix  string
	flags   int
	version int // counts the changes
}

var std = Logger{settings: settings{out: os.Stderr, flags: LstdFlags}}

func Default() *Logger { return &std }

func New(out io.Writer, prefix string, flag int) *Logger {
	return &Logger{settings: settings{out: out, prefix: prefix, flags: flag}}
}

// peek returns the settings without taking a step. The caller must allow for a change before its next step.
func (l *Logger) peek() (current settings, discards bool) {
	if l == nil {
		_ = l.settings.flags // panics
	}
	sync.beginLocal()
	current, discard := l.settings, io.Discard
	sync.endStep()
	return current, current.out == discard
}

func (l *Logger) load() settings {
	l.peek()
	sync.beginStep()
	l.changed.acquire()
	current := l.settings
	sync.endStep()
	return current
}

func (l *Logger) change(apply func(*settings)) {
	l.peek()
	sync.beginStep()
	apply(&l.settings)
	l.settings.version++
	l.changed.release()
	sync.endStep()
}

func (l *Logger) Flags() int { return l.load().flags }

func (l *Logger) SetFlags(flag int) { l.change(func(s *settings) { s.flags = flag }) }

func (l *Logger) Prefix() string { return l.load().prefix }

func (l *Logger) SetPrefix(prefix string) { l.change(func(s *settings) { s.prefix = prefix }) }

func (l *Logger) Writer() io.Writer {
	l.mu.Lock()
	current, _ := l.peek()
	l.mu.Unlock()
	return current.out
}

func (l *Logger) SetOutput(w io.Writer) {
	l.mu.Lock()
	l.change(func(s *settings) { s.out = w })
	l.mu.Unlock()
}

// line returns a message with its header. depth is the number of the program's calls to skip for the source line.
func (s settings) line(depth int, message string) string {
	header := ""
	if s.flags&(Ldate|Ltime|Lmicroseconds) != 0 {
		now := time.Now().shown()
		if s.flags&Ldate != 0 {
			year, month, day := now.Date()
			header = fmt.Sprintf("%04d/%02d/%02d ", year, int(month), day)
		}
		hour, minute, second := now.Clock()
		if s.flags&Lmicroseconds != 0 {
			header += fmt.Sprintf("%02d:%02d:%02d.%06d ", hour, minute, second, now.Nanosecond()/1000)
		} else if s.flags&Ltime != 0 {
			header += fmt.Sprintf("%02d:%02d:%02d ", hour, minute, second)
		}
	}
	if s.flags&(Lshortfile|Llongfile) != 0 {
		_, line := builtin.caller(depth)
		if line == 0 || depth < 0 {
			builtin.unsupported("logging a source line outside the program")
		}
		header += fmt.Sprintf("main.go:%d: ", line)
	}
	text := s.prefix + header + message
	if s.flags&Lmsgprefix != 0 {
		text = header + s.prefix + message
	}
	if text == "" || text[len(text)-1] != '\n' {
		text += "\n"
	}
	return text
}

// print formats and writes a message. As in Go, it does not format one that would be discarded.
func (l *Logger) print(depth, style int, format string, a []any) error {
	current, discards := l.peek()
	if discards && l.load().version == current.version {
		return nil
	}
	message := fmt.render(style, format, a)
	if file, _ := current.out.(*os.File); file != nil && l.writeAtOnce(current.version, current.line(depth, message)) {
		return nil
	}
	text := l.load().line(depth, message)
	l.mu.Lock()
	defer l.mu.Unlock()
	current, _ = l.peek()
	_, err := current.out.Write([]byte(text))
	return err
}

// writeAtOnce locks, prints and unlocks in one step. It does nothing and fails if the settings have changed.
func (l *Logger) writeAtOnce(version int, text string) bool {
	sync.beginStep()
	unchanged := l.settings.version == version
	if unchanged {
		l.changed.acquire()
		(*sync.clock)(&l.mu).acquire()
		builtin.write(text)
		(*sync.clock)(&l.mu).release()
	}
	sync.endStep()
	return unchanged
}

func (l *Logger) Output(calldepth int, s string) error {
	return l.print(calldepth-1, fmt.stylePrint, "", []any{s})
}

func (l *Logger) Print(v ...any) { l.print(0, fmt.stylePrint, "", v) }

func (l *Logger) Println(v ...any) { l.print(0, fmt.stylePrintln, "", v) }

func (l *Logger) Printf(format string, v ...any) { l.print(0, fmt.stylePrintf, format, v) }

func (l *Logger) exit(message string) {
	l.Print(message)
	os.Exit(1)
}

func (l *Logger) raise(message string) {
	l.Print(message)
	panic(message)
}

func (l *Logger) Fatal(v ...any) { l.exit(fmt.Sprint(v...)) }

func (l *Logger) Fatalln(v ...any) { l.exit(fmt.Sprintln(v...)) }

func (l *Logger) Fatalf(format string, v ...any) { l.exit(fmt.Sprintf(format, v...)) }

func (l *Logger) Panic(v ...any) { l.raise(fmt.Sprint(v...)) }

func (l *Logger) Panicln(v ...any) { l.raise(fmt.Sprintln(v...)) }

func (l *Logger) Panicf(format string, v ...any) { l.raise(fmt.Sprintf(format, v...)) }

func Print(v ...any) { std.Print(v...) }

func Println(v ...any) { std.Println(v...) }

func Printf(format string, v ...any) { std.Printf(format, v...) }

func Fatal(v ...any) { std.Fatal(v...) }

func Fatalln(v ...any) { std.Fatalln(v...) }

func Fatalf(format string, v ...any) { std.Fatalf(format, v...) }

func Panic(v ...any) { std.Panic(v...) }

func Panicln(v ...any) { std.Panicln(v...) }

func Panicf(format string, v ...any) { std.Panicf(format, v...) }

func Output(calldepth int, s string) error { return std.Output(calldepth, s) }

func Flags() int { return std.Flags() }

func SetFlags(flag int) { std.SetFlags(flag) }

func Prefix() string { return std.Prefix() }

func SetPrefix(prefix string) { std.SetPrefix(prefix) }

func Writer() io.Writer { return std.Writer() }

func SetOutput(w io.Writer) { std.SetOutput(w) }
