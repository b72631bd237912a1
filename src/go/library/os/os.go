// The process: its exit status, its output, and an empty environment. There are no files and no input.

package os

import "builtin"

var Args = []string{"main"}

func Exit(code int)

func Getpid() int { return 1 }

func Getenv(key string) string { return "" }

func LookupEnv(key string) (string, bool) { return "", false }

// A File is standard output or standard error. Both go to the program's output.
type File struct{ name string }

var Stdout = &File{"/dev/stdout"}

var Stderr = &File{"/dev/stderr"}

func (f *File) Name() string { return f.name }

func (f *File) Write(b []byte) (n int, err error) { return f.WriteString(string(b)) }

func (f *File) WriteString(s string) (n int, err error) {
	if f == nil {
		builtin.unsupported("writing to a nil *os.File")
	}
	return builtin.write(s), nil
}

func (f *File) Sync() error { return nil }

type Signal interface {
	String() string
	Signal()
}
