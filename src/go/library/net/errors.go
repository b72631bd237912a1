// The errors of network operations.

package net

type Error interface {
	error
	Timeout() bool
	Temporary() bool
}

// A failure is an error that the operating system would report.
type failure string

func (e failure) Error() string   { return string(e) }
func (e failure) Timeout() bool   { return e == errTimeout }
func (e failure) Temporary() bool { return e == errTimeout }

const (
	errClosed  = failure("use of closed network connection")
	errTimeout = failure("i/o timeout")
)

var ErrClosed error = errClosed

type OpError struct {
	Op     string
	Net    string
	Source Addr
	Addr   Addr
	Err    error
}

func (e *OpError) Error() string {
	text := e.Op
	if e.Net != "" {
		text += " " + e.Net
	}
	switch {
	case e.Source != nil && e.Addr != nil:
		text += " " + e.Source.String() + "->" + e.Addr.String()
	case e.Source != nil:
		text += " " + e.Source.String()
	case e.Addr != nil:
		text += " " + e.Addr.String()
	}
	return text + ": " + e.Err.Error()
}

func (e *OpError) Unwrap() error { return e.Err }

func (e *OpError) Timeout() bool {
	cause, ok := e.Err.(Error)
	return ok && cause.Timeout()
}

func (e *OpError) Temporary() bool {
	cause, ok := e.Err.(Error)
	return ok && cause.Temporary()
}

type AddrError struct {
	Err  string
	Addr string
}

func (e *AddrError) Error() string {
	if e.Addr == "" {
		return e.Err
	}
	return "address " + e.Addr + ": " + e.Err
}

func (e *AddrError) Timeout() bool   { return false }
func (e *AddrError) Temporary() bool { return false }
