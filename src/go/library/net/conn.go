// Connections and pipes. They carry strings of bytes, or the messages of net/rpc.

package net

import (
	"builtin"
	"io"
	"time"
)

type Conn interface {
	Read(b []byte) (n int, err error)
	Write(b []byte) (n int, err error)
	Close() error
	LocalAddr() Addr
	RemoteAddr() Addr
	SetDeadline(t time.Time) error
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
}

// A conn is one end of a connection.
type conn struct {
	network string
	name    host
	port    int // assigned on first use, so that states do not differ by the order of dialing
	peer    *conn
	in      *queue
	// For a pipe, consumed receives the number of bytes of each read by the peer. For a socket it stays
	// empty, and only holds the write deadline.
	consumed              *queue
	readTimer, writeTimer *time.Timer
	writing               chan struct{} // a semaphore for the writers of a pipe
	closed                bool
	reset                 bool // the peer has aborted the connection, and no read has reported that yet
	broken                bool // a write has found that the peer is closed
}

func connect(network string) (a, b *conn) {
	a = &conn{network: network, in: newQueue(), consumed: newQueue()}
	b = &conn{network: network, in: newQueue(), consumed: newQueue(), peer: a}
	internal(a)
	internal(b)
	a.peer = b
	return a, b
}

func Pipe() (Conn, Conn) {
	a, b := connect("pipe")
	a.writing, b.writing = make(chan struct{}, 1), make(chan struct{}, 1)
	return a, b
}

func (c *conn) LocalAddr() Addr {
	if c.port == 0 && c.network != "unix" && c.network != "pipe" {
		c.port = ephemeralPort()
	}
	return address(c.network, c.name, c.port)
}

func (c *conn) RemoteAddr() Addr { return c.peer.LocalAddr() }

// fail returns the error of an operation.
func (c *conn) fail(op string, cause failure) error {
	if c.network != "pipe" {
		return &OpError{op, c.network, c.LocalAddr(), c.RemoteAddr(), cause}
	}
	if cause == errTimeout {
		return &OpError{Op: op, Net: "pipe", Err: cause}
	}
	return io.ErrClosedPipe
}

// receive waits for the next value that the peer has sent.
func (c *conn) receive() (any, error) {
	value := c.in.pop(c.network != "pipe")
	acquire(c.in.socket)
	switch {
	case value != nil:
		return value, nil
	case c.closed:
		return nil, c.fail("read", errClosed)
	case c.in.expired:
		return nil, c.fail("read", errTimeout)
	case c.reset:
		c.reset = false
		return nil, c.fail("read", "read: connection reset by peer")
	}
	return nil, io.EOF
}

// writeError returns the error that a write would have now. The first write to a closed TCP peer is lost
// without one.
func (c *conn) writeError() error {
	switch {
	case c.closed:
		acquire(c.in.socket)
		return c.fail("write", errClosed)
	case c.consumed.expired:
		return c.fail("write", errTimeout)
	case !c.peer.closed:
		return nil
	case c.network == "unix" || c.network == "pipe":
	case c.reset:
		c.reset = false
		return c.fail("write", "write: connection reset by peer")
	case !c.broken:
		c.broken = true
		return nil
	}
	return c.fail("write", "write: broken pipe")
}

// send passes a value to the peer without blocking. The caller has just taken a step.
func (c *conn) send(value any) error {
	err := c.writeError()
	if err == nil {
		release(c.peer.in.socket)
		c.peer.in.push(value)
	}
	return err
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 && c.network != "pipe" && !c.closed {
		return 0, nil
	}
	value, err := c.receive()
	if err != nil {
		return 0, err
	}
	data, ok := value.(string)
	if !ok {
		builtin.unsupported("reading the bytes of an RPC or HTTP message")
	}
	if c.network == "pipe" {
		n := min(len(b), len(data))
		release(c.peer.consumed.socket)
		c.peer.consumed.push(n)
		return copy(b, data), nil
	}
	// TCP is a stream: a read returns the bytes of all writes that have arrived.
	for len(data) < len(b) && c.in.first != nil {
		more, ok := c.in.first.value.(string)
		if !ok {
			break
		}
		if c.in.first = c.in.first.next; c.in.first == nil {
			c.in.last, c.in.ready = nil, c.in.ended
		}
		data += more
	}
	if len(data) > len(b) {
		c.in.unread(data[len(b):])
	}
	return copy(b, data), nil
}

func (c *conn) Write(b []byte) (int, error) {
	data := string(b)
	if c.network == "pipe" {
		return c.writePipe(data)
	}
	step("writes to a connection")
	if data == "" {
		return 0, c.writeError()
	}
	if err := c.send(data); err != nil {
		return 0, err
	}
	return len(data), nil
}

// writePipe offers the bytes to the peer until it has read them all.
func (c *conn) writePipe(data string) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	written := 0
	for {
		if err := c.send(data[written:]); err != nil {
			return written, err
		}
		n, ok := c.consumed.pop(false).(int)
		if !ok && c.consumed.first != nil {
			// The read came before the deadline.
			n, ok = c.consumed.first.value.(int)
			c.consumed.first, c.consumed.last = nil, nil
		}
		acquire(c.consumed.socket)
		if !ok {
			in := c.peer.in
			in.first, in.last, in.ready = nil, nil, in.ended || in.expired
			return written, c.writeError()
		}
		if written += n; written == len(data) {
			return written, nil
		}
	}
}

func (c *conn) Close() error {
	step("closes a connection")
	return c.close()
}

func (c *conn) close() error {
	if c.closed && c.network != "pipe" {
		return c.fail("close", errClosed)
	}
	release(c.in.socket)
	c.hangUp(c.in.first != nil)
	return nil
}

// hangUp closes this end. If abort is set, the peer reads an error instead of the end of the stream.
func (c *conn) hangUp(abort bool) {
	c.closed = true
	c.in.discard()
	if c.network == "pipe" {
		for _, q := range [...]*queue{c.peer.in, c.consumed, c.peer.consumed} {
			release(q.socket)
			q.end()
		}
		c.peer.in.discard()
		return
	}
	c.peer.reset, c.peer.broken = abort, abort
	c.peer.in.end()
}

// setDeadline makes the queue expire at the time t, and returns the timer for that. It stops the old timer.
func (q *queue) setDeadline(old *time.Timer, t time.Time) *time.Timer {
	if old != nil {
		old.Stop()
	}
	if t.IsZero() {
		q.setExpired(false)
		return nil
	}
	left := time.Until(t)
	q.setExpired(left <= 0)
	if left <= 0 {
		return nil
	}
	return time.AfterFunc(left, func() {
		step("reaches a deadline")
		q.setExpired(true)
	})
}

func (c *conn) setDeadlines(t time.Time, read, write bool) error {
	step("sets a deadline")
	if c.network == "pipe" && (c.closed || c.peer.closed) {
		return io.ErrClosedPipe
	}
	if c.closed {
		return &OpError{"set", c.network, nil, c.LocalAddr(), errClosed}
	}
	if read {
		c.readTimer = c.in.setDeadline(c.readTimer, t)
	}
	if write {
		c.writeTimer = c.consumed.setDeadline(c.writeTimer, t)
	}
	return nil
}

func (c *conn) SetDeadline(t time.Time) error      { return c.setDeadlines(t, true, true) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadlines(t, true, false) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, false, true) }
