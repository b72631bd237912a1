// Runs tests and subtests, and prints what "go test" prints, without the timings.

package testing

import (
	"builtin"
	"fmt"
	"os"
	"sync"
)

type T struct {
	common
	owner    *T             // the test that started it; nil for a test that runs in the main goroutine
	yielded  chan struct{}  // receives a value when the test calls Parallel, and when it completes
	resume   chan struct{}  // closed when the test's function has returned, which releases parallel subtests
	parallel []*T           // the subtests that wait for resume
	names    map[string]int // how often each name of a subtest was used
	paused   bool           // whether the test has called Parallel
}

// runTests is the entry point of a program that has tests and no function main. A single test runs in the main
// goroutine, so that reports treat its body as that of main.
func runTests(names []string, tests []func(*T)) {
	if len(tests) == 1 {
		(&T{common: common{name: names[0]}}).execute(tests[0])
		return
	}
	new(T).execute(func(root *T) {
		for i, test := range tests {
			root.Run(names[i], test)
		}
	})
}

func (t *T) Run(name string, f func(t *T)) bool {
	yielded := make(chan struct{}, 1)
	t.begin()
	sub := &T{common: common{name: t.subtestName(name), parent: &t.common}, owner: t, yielded: yielded}
	t.end()
	go sub.execute(f)
	<-yielded
	return !sub.Failed()
}

func (t *T) subtestName(name string) string {
	plain := ""
	for _, r := range name {
		if quoted := fmt.Sprintf("%q", r); r == ' ' || '\t' <= r && r <= '\r' {
			plain += "_"
		} else if r == '\'' || r == '\\' {
			plain += string(r)
		} else {
			plain += quoted[1 : len(quoted)-1]
		}
	}
	if t.names == nil {
		t.names = map[string]int{}
	}
	uses := t.names[plain]
	t.names[plain]++
	if uses > 0 || plain == "" {
		plain += fmt.Sprintf("#%02d", uses)
	}
	if t.name == "" {
		return plain
	}
	return t.name + "/" + plain
}

// Parallel does not limit how many tests run at once.
func (t *T) Parallel() {
	var resume chan struct{}
	t.begin()
	again, owner, yielded := t.paused, t.owner, t.yielded
	if t.paused = true; owner != nil && !again {
		if owner.resume == nil {
			owner.resume = make(chan struct{})
		}
		resume, owner.parallel = owner.resume, append(owner.parallel, t)
	}
	t.end()
	if again {
		panic("testing: t.Parallel called multiple times")
	}
	if owner != nil {
		yielded <- struct{}{}
		<-resume
	}
}

func (t *T) execute(f func(*T)) {
	returned := false
	defer func() {
		if !returned && !t.read(&t.stopped) {
			t.cleanUp(t.abort)
			if builtin.isExiting() {
				panic("test executed panic(nil) or runtime.Goexit")
			}
			return // the panic goes on, and keeps its line
		}
		if cause := recover(); cause != nil {
			t.abort()
			panic(cause)
		}
		t.awaitParallel()
		t.cleanUp(t.complete)
	}()
	f(t)
	returned = true
}

func (t *T) awaitParallel() {
	sync.beginLocal()
	resume, waiting := t.resume, []chan struct{}(nil)
	for _, sub := range t.parallel {
		waiting = append(waiting, sub.yielded)
	}
	sync.endStep()
	if resume != nil {
		close(resume)
	}
	for _, yielded := range waiting {
		<-yielded
	}
}

// cleanUp cancels the context, calls the registered functions, and then last, even if one of them calls FailNow.
func (t *T) cleanUp(last func()) {
	var next func()
	t.begin()
	if !t.ending && t.cancel != nil {
		next = t.cancel
	} else if count := len(t.cleanups); count > 0 {
		next, t.cleanups = t.cleanups[count-1], t.cleanups[:count-1]
	}
	t.ending = true
	t.end()
	if next == nil {
		last()
		return
	}
	defer func() {
		if cause := recover(); cause != nil {
			t.cleanUp(t.abort)
			panic(cause)
		}
		t.cleanUp(last)
	}()
	next()
}

// report passes the output of a failed test to the enclosing test, or prints it. It runs in a section.
func (c *common) report() {
	if !c.failed || c.name == "" {
		return
	}
	text := indented("--- FAIL: "+c.name+"\n"+c.output, "", "    ")
	if c.output = ""; c.parent != nil && c.parent.name != "" {
		c.parent.output += text
	} else {
		builtin.write(text)
	}
}

func (t *T) complete() {
	t.begin()
	t.done = true
	t.report()
	failed, yielded := t.failed, t.yielded
	if yielded == nil && failed {
		builtin.write("FAIL\n")
	} else if yielded == nil {
		builtin.write("PASS\n")
	}
	t.end()
	if yielded != nil {
		yielded <- struct{}{}
	} else if failed {
		os.Exit(1)
	} else {
		os.Exit(0)
	}
}

// abort reports a test that panics, and those that enclose it.
func (t *T) abort() {
	t.begin()
	for test := &t.common; test != nil; test = test.parent {
		test.failed = true
		test.report()
	}
	t.end()
}
