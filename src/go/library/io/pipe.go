// Pipe, which hands the bytes of each write directly to readers.

package io

import (
	"errors"
	"sync"
)

var ErrClosedPipe = errors.New("io: read/write on closed pipe")

// The ends of a pipe, as indices of pipe.causes.
const (
	readEnd = iota
	writeEnd
)

type pipe struct {
	writing sync.Mutex // held during a whole write
	offered chan []byte
	taken   chan int      // how much of the offered bytes a reader has copied
	closed  chan struct{} // closed with the first end

	closing sync.Mutex
	causes  [2]error // the error with which each end was closed
}

type PipeReader struct{ pipe *pipe }

type PipeWriter struct{ pipe *pipe }

func Pipe() (*PipeReader, *PipeWriter) {
	shared := &pipe{offered: make(chan []byte), taken: make(chan int), closed: make(chan struct{})}
	return &PipeReader{shared}, &PipeWriter{shared}
}

// channels returns the fields that never change, without taking a step.
func channels(end **pipe) (p *pipe, offered chan []byte, taken chan int, closed chan struct{}) {
	sync.beginLocal()
	if p = *end; p != nil {
		offered, taken, closed = p.offered, p.taken, p.closed
	}
	sync.endStep()
	return
}

func isClosed(closed chan struct{}) bool {
	select {
	case <-closed:
		return true
	default:
		return false
	}
}

func (p *pipe) closeEnd(end int, cause, fallback error) error {
	if cause == nil {
		cause = fallback
	}
	p.closing.Lock()
	if p.causes[end] == nil {
		p.causes[end] = cause
		if p.causes[1-end] == nil {
			close(p.closed)
		}
	}
	p.closing.Unlock()
	return nil
}

// failure returns the error that an operation on one end of a closed pipe returns.
func (p *pipe) failure(end int) error {
	p.closing.Lock()
	causes := p.causes
	p.closing.Unlock()
	if causes[end] != nil {
		return ErrClosedPipe
	}
	return causes[1-end]
}

func (r *PipeReader) Read(data []byte) (int, error) {
	p, offered, taken, closed := channels(&r.pipe)
	if !isClosed(closed) {
		select {
		case bytes := <-offered:
			n := copy(data, bytes)
			taken <- n
			return n, nil
		case <-closed:
		}
	}
	return 0, p.failure(readEnd)
}

func (w *PipeWriter) Write(data []byte) (int, error) {
	p, offered, taken, closed := channels(&w.pipe)
	if isClosed(closed) {
		return 0, p.failure(writeEnd)
	}
	p.writing.Lock()
	defer p.writing.Unlock()
	for n := 0; ; {
		select {
		case offered <- data[n:]:
			if n += <-taken; n == len(data) {
				return n, nil
			}
		case <-closed:
			return n, p.failure(writeEnd)
		}
	}
}

func (r *PipeReader) Close() error { return r.CloseWithError(nil) }

func (r *PipeReader) CloseWithError(err error) error {
	return r.pipe.closeEnd(readEnd, err, ErrClosedPipe)
}

func (w *PipeWriter) Close() error { return w.CloseWithError(nil) }

func (w *PipeWriter) CloseWithError(err error) error { return w.pipe.closeEnd(writeEnd, err, EOF) }
