// Package bufio buffers input and output. This file has Writer.
package bufio

import (
	"io"
	"unicode/utf8"
)

const defaultSize = 4096

type Writer struct {
	out     io.Writer
	pending []byte // grows on demand, because an array of the full size would enlarge each explored state
	size    int
	err     error
}

type ReadWriter struct {
	*Reader
	*Writer
}

func NewReadWriter(r *Reader, w *Writer) *ReadWriter { return &ReadWriter{r, w} }
func NewWriter(w io.Writer) *Writer                  { return NewWriterSize(w, defaultSize) }

func NewWriterSize(w io.Writer, size int) *Writer {
	if buffered, ok := w.(*Writer); ok && buffered.size >= size {
		return buffered
	}
	if size <= 0 {
		size = defaultSize
	}
	return &Writer{out: w, size: size}
}

func (b *Writer) Size() int      { return b.size }
func (b *Writer) Buffered() int  { return len(b.pending) }
func (b *Writer) Available() int { return b.size - len(b.pending) }

func (b *Writer) Reset(w io.Writer) {
	if w == io.Writer(b) {
		return
	}
	if b.size == 0 {
		b.size = defaultSize
	}
	b.out, b.pending, b.err = w, nil, nil
}

func (b *Writer) Flush() error {
	if pending := b.pending; b.err == nil && len(pending) > 0 {
		n, err := b.out.Write(pending)
		if err == nil && n < len(pending) {
			err = io.ErrShortWrite
		}
		b.pending, b.err = append(pending[:0], pending[n:]...), err
	}
	return b.err
}

func (b *Writer) Write(p []byte) (nn int, err error) { return b.write(p, b.out.Write) }

func (b *Writer) WriteString(s string) (int, error) {
	out, ok := b.out.(io.StringWriter)
	if !ok {
		return b.write([]byte(s), nil)
	}
	return b.write([]byte(s), func(p []byte) (int, error) { return out.WriteString(string(p)) })
}

// write buffers p. If p is larger than the empty buffer, it goes to direct instead, unless that is nil.
func (b *Writer) write(p []byte, direct func([]byte) (int, error)) (int, error) {
	done := 0
	for b.err == nil {
		rest, room := p[done:], b.Available()
		if len(rest) <= room {
			b.pending = append(b.pending, rest...)
			return len(p), nil
		}
		if room == b.size && direct != nil {
			room, b.err = direct(rest)
		} else {
			b.pending = append(b.pending, rest[:room]...)
			b.Flush()
		}
		done += room
	}
	return done, b.err
}

func (b *Writer) WriteByte(c byte) error {
	_, err := b.write([]byte{c}, nil)
	return err
}

func (b *Writer) WriteRune(r rune) (size int, err error) {
	encoded := string(r)
	if len(encoded) > 1 && b.Available() < utf8.UTFMax {
		b.Flush()
	}
	return b.WriteString(encoded)
}
