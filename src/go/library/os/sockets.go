// The files of Unix sockets, which are the only files.

package os

import "net"

var ErrDeadlineExceeded error = net.errTimeout

func Getuid() int { return 1000 }

type PathError struct {
	Op   string
	Path string
	Err  error
}

func (e *PathError) Error() string { return e.Op + " " + e.Path + ": " + e.Err.Error() }
func (e *PathError) Unwrap() error { return e.Err }

func Remove(name string) error {
	if net.removeSocketFile(name) {
		return nil
	}
	return &PathError{"remove", name, net.failure("no such file or directory")}
}
