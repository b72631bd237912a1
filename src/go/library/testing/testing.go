// What a test can do: log, fail, skip and clean up.

package testing

import (
	"builtin"
	"context"
	"fmt"
	"runtime"
	"sync"
)

type TB interface {
	Cleanup(func())
	Context() context.Context
	Error(args ...any)
	Errorf(format string, args ...any)
	Fail()
	FailNow()
	Failed() bool
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Helper()
	Log(args ...any)
	Logf(format string, args ...any)
	Name() string
	Skip(args ...any)
	SkipNow()
	Skipf(format string, args ...any)
	Skipped() bool
}

// common is the state of a test. Its fields are accessed only in sections.
type common struct {
	lock     sync.clock // orders the methods as Go's mutex does
	name     string
	parent   *common
	output   string // printed if the test fails
	helpers  map[int]bool
	cleanups []func()
	context  any // a context.Context, once the test has asked for it
	cancel   func()
	failed   bool
	skipped  bool
	stopped  bool // whether FailNow or SkipNow was called
	ending   bool // whether its cleanup has begun
	done     bool
}

func Short() bool { return false }

func Verbose() bool { return false }

func (c *common) begin() {
	sync.beginStep()
	c.lock.acquire()
}

func (c *common) end() {
	c.lock.release()
	sync.endStep()
}

func (c *common) Name() string {
	sync.beginLocal()
	name := c.name
	sync.endStep()
	return name
}

func (c *common) Helper() {
	function, _ := builtin.caller(0)
	sync.beginLocal()
	if c.helpers == nil {
		c.helpers = map[int]bool{}
	}
	c.helpers[function] = true
	sync.endStep()
}

// callerLine returns the line of the innermost call that is not in a helper, or else of the outermost call.
func (c *common) callerLine() (line int) {
	for skip := 0; ; skip++ {
		function, next := builtin.caller(skip)
		if next == 0 {
			return line
		}
		if line = next; !c.helpers[function] {
			return line
		}
	}
}

// indented returns the lines of text with an indent before each. The result ends with a newline.
func indented(text, first, others string) string {
	result, start := first, 0
	for i := 0; i < len(text)-1; i++ {
		if text[i] == '\n' {
			result += text[start:i+1] + others
			start = i + 1
		}
	}
	if result += text[start:]; result[len(result)-1] != '\n' {
		result += "\n"
	}
	return result
}

// log adds a message to the output of the test, or of the innermost enclosing test that has not completed.
func (c *common) log(message string) {
	c.begin()
	open := c
	for open != nil && open.done {
		open = open.parent
	}
	if open != nil {
		open.output += indented(message, fmt.Sprintf("main_test.go:%d: ", c.callerLine()), "    ")
	}
	c.end()
	if open == nil {
		text := indented(message, "", "")
		panic("Log in goroutine after " + c.Name() + " has completed: " + text[:len(text)-1])
	}
}

func (c *common) Fail() {
	c.begin()
	var completed *common
	for test := c; test != nil; test = test.parent {
		if test.failed = true; test.done && test.name != "" {
			completed = test
		}
	}
	c.end()
	if completed != nil {
		panic("Fail in goroutine after " + completed.Name() + " has completed")
	}
}

func (c *common) stop(skipped bool) {
	c.begin()
	c.stopped, c.skipped = true, c.skipped || skipped
	c.end()
	runtime.Goexit()
}

func (c *common) FailNow() {
	c.Fail()
	c.stop(false)
}

func (c *common) SkipNow() { c.stop(true) }

func (c *common) read(flag *bool) bool {
	c.begin()
	value := *flag
	c.end()
	return value
}

func (c *common) Failed() bool { return c.read(&c.failed) }

func (c *common) Skipped() bool { return c.read(&c.skipped) }

func (c *common) Log(args ...any) { c.log(fmt.Sprintln(args...)) }

func (c *common) Logf(format string, args ...any) { c.log(fmt.Sprintf(format, args...)) }

func (c *common) Error(args ...any) {
	c.Log(args...)
	c.Fail()
}

func (c *common) Errorf(format string, args ...any) {
	c.Logf(format, args...)
	c.Fail()
}

func (c *common) Fatal(args ...any) {
	c.Log(args...)
	c.FailNow()
}

func (c *common) Fatalf(format string, args ...any) {
	c.Logf(format, args...)
	c.FailNow()
}

func (c *common) Skip(args ...any) {
	c.Log(args...)
	c.SkipNow()
}

func (c *common) Skipf(format string, args ...any) {
	c.Logf(format, args...)
	c.SkipNow()
}

func (c *common) Cleanup(f func()) {
	c.begin()
	c.cleanups = append(c.cleanups, f)
	c.end()
}

func (c *common) Context() context.Context {
	fresh, cancel := context.WithCancel(context.Background())
	sync.beginStep()
	if c.context == nil {
		c.context, c.cancel = fresh, cancel
		c.lock.release()
	}
	c.lock.acquire()
	chosen, ending := c.context, c.ending
	sync.endStep()
	if ending {
		cancel()
	}
	return chosen.(context.Context)
}

// B lets a file with benchmarks compile. As with a plain "go test", they are not run.
type B struct {
	common
	N int
}

func (b *B) Loop() bool { return false }

func (b *B) ReportAllocs() {}

func (b *B) ResetTimer() {}

func (b *B) StartTimer() {}

func (b *B) StopTimer() {}

func (b *B) Run(name string, f func(b *B)) bool { return true }
