// Prefixes, flags, writers and panics of loggers.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
)

type lines struct{ all []string }

func (l *lines) Write(p []byte) (int, error) {
	l.all = append(l.all, string(p))
	return len(p), nil
}

type loud struct{}

func (loud) String() string {
	fmt.Println("formatted")
	return "loud"
}

func main() {
	fmt.Println(log.Flags() == log.LstdFlags, log.Writer() == os.Stderr)
	log.SetFlags(0)
	log.SetPrefix("a: ")
	log.Print("x", 1, 2)
	log.Printf("%d\n", 3)
	log.Default().Println()
	out := &lines{}
	l := log.New(out, "b ", log.Ldate|log.Lmicroseconds|log.Lmsgprefix)
	l.Print(loud{})
	fmt.Println(len(out.all[0]), out.all[0][27:], l.Prefix())
	l.SetOutput(io.Discard)
	l.Print(loud{})
	defer func() { fmt.Printf("%q\n", recover()) }()
	log.Panicln("stop", 1)
}
