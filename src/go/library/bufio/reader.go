// Reader, which reads ahead.

package bufio

import (
	"bytes"
	"errors"
	"io"
	"unicode/utf8"
)

var (
	ErrBufferFull        = errors.New("bufio: buffer full")
	ErrNegativeCount     = errors.New("bufio: negative count")
	ErrInvalidUnreadByte = errors.New("bufio: invalid use of UnreadByte")
	ErrInvalidUnreadRune = errors.New("bufio: invalid use of UnreadRune")
)

type Reader struct {
	in      io.Reader
	storage []byte
	unread  []byte // a part of storage
	err     error  // reported once, after the unread bytes
	last    string // the last rune after ReadRune, the last byte after another read, otherwise empty
	isRune  bool
}

func NewReader(rd io.Reader) *Reader { return NewReaderSize(rd, defaultSize) }

func NewReaderSize(rd io.Reader, size int) *Reader {
	if buffered, ok := rd.(*Reader); ok && buffered.Size() >= size {
		return buffered
	}
	return &Reader{in: rd, storage: make([]byte, max(size, 16))}
}

func (b *Reader) Size() int     { return len(b.storage) }
func (b *Reader) Buffered() int { return len(b.unread) }

func (b *Reader) Reset(r io.Reader) {
	if r == io.Reader(b) {
		return
	}
	if *b = (Reader{in: r, storage: b.storage}); b.storage == nil {
		b.storage = make([]byte, defaultSize)
	}
}

// readSome repeats a read that returns neither bytes nor an error, at most tries times.
func readSome(read func([]byte) (int, error), p []byte, tries int) (int, error) {
	for ; tries > 0; tries-- {
		if n, err := read(p); n > 0 || err != nil {
			return n, err
		}
	}
	return 0, io.ErrNoProgress
}

func (b *Reader) read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	if n < 0 {
		panic(errors.New("bufio: reader returned negative count from Read"))
	}
	return n, err
}

// fill reads more bytes. It returns false if an error is pending or the buffer is full.
func (b *Reader) fill() bool {
	if b.err != nil || len(b.unread) == len(b.storage) {
		return false
	}
	kept := copy(b.storage, b.unread)
	n, err := readSome(b.read, b.storage[kept:], 100)
	b.unread, b.err = b.storage[:kept+n], err
	return true
}

// obstacle returns the reason why fill returned false, and clears it.
func (b *Reader) obstacle() error {
	err := b.err
	if b.err = nil; err == nil {
		return ErrBufferFull
	}
	return err
}

func (b *Reader) take(n int) []byte {
	taken := b.unread[:n]
	b.unread = b.unread[n:]
	b.remember(taken)
	return taken
}

func (b *Reader) remember(read []byte) {
	if len(read) > 0 {
		b.last, b.isRune = string(read[len(read)-1:]), false
	}
}

func (b *Reader) Peek(n int) ([]byte, error) {
	if n < 0 {
		return nil, ErrNegativeCount
	}
	b.last, b.isRune = "", false
	for len(b.unread) < n && b.fill() {
	}
	switch {
	case n > len(b.storage):
		return b.unread, ErrBufferFull
	case n > len(b.unread):
		return b.unread, b.obstacle()
	}
	return b.unread[:n], nil
}

func (b *Reader) Discard(n int) (discarded int, err error) {
	if n < 0 {
		return 0, ErrNegativeCount
	}
	for discarded < n && err == nil {
		if _, err = b.Peek(1); err == nil {
			count := min(n-discarded, len(b.unread))
			b.unread = b.unread[count:]
			discarded += count
		}
	}
	return discarded, err
}

func (b *Reader) Read(p []byte) (n int, err error) {
	if len(b.unread) == 0 {
		switch {
		case b.err != nil:
			return 0, b.obstacle()
		case len(p) == 0:
			return 0, nil
		case len(p) >= len(b.storage):
			n, err = b.read(p)
			b.remember(p[:n])
			return n, err
		}
		b.unread = b.storage[:0]
		if n, err = b.read(b.storage); n == 0 {
			return 0, err
		}
		b.unread, b.err = b.storage[:n], err
	}
	return copy(p, b.take(min(len(p), len(b.unread)))), nil
}

func (b *Reader) ReadByte() (byte, error) {
	if b.isRune = false; len(b.unread) == 0 {
		if b.fill(); len(b.unread) == 0 {
			return 0, b.obstacle()
		}
	}
	return b.take(1)[0], nil
}

func (b *Reader) ReadRune() (r rune, size int, err error) {
	for !utf8.FullRune(b.unread) && b.fill() {
	}
	if b.isRune = false; len(b.unread) == 0 {
		return 0, 0, b.obstacle()
	}
	r, size = utf8.DecodeRune(b.unread)
	encoded := string(b.take(size))
	b.last, b.isRune = encoded, true
	return r, size, nil
}

func (b *Reader) UnreadByte() error {
	if b.last == "" || !b.putBack(b.last[len(b.last)-1:]) {
		return ErrInvalidUnreadByte
	}
	return nil
}

func (b *Reader) UnreadRune() error {
	if !b.isRune || cap(b.unread) == cap(b.storage) || !b.putBack(b.last) {
		return ErrInvalidUnreadRune
	}
	return nil
}

// putBack puts text before the unread bytes. It returns false if there is no room.
func (b *Reader) putBack(text string) bool {
	start, size := cap(b.storage)-cap(b.unread)-len(text), len(text)+len(b.unread)
	if len(b.unread) == 0 {
		start = 0
	}
	if start < 0 {
		return false
	}
	b.unread, b.last, b.isRune = b.storage[start:start+size], "", false
	copy(b.unread, text)
	return true
}

func (b *Reader) ReadSlice(delim byte) (line []byte, err error) {
	for searched := 0; ; {
		if i := bytes.IndexByte(b.unread[searched:], delim); i >= 0 {
			return b.take(searched + i + 1), nil
		}
		if searched = len(b.unread); !b.fill() {
			return b.take(searched), b.obstacle()
		}
	}
}

func (b *Reader) ReadLine() (line []byte, isPrefix bool, err error) {
	line, err = b.ReadSlice('\n')
	switch {
	case len(line) == 0:
		return nil, false, err
	case err == nil:
		return withoutReturn(line[:len(line)-1]), false, nil
	case err != ErrBufferFull:
		return line, false, nil
	}
	// A final carriage return may belong to the line ending, so it stays unread.
	prefix := withoutReturn(line)
	b.unread = line[len(prefix):]
	return prefix, true, nil
}

func withoutReturn(line []byte) []byte { return bytes.TrimSuffix(line, []byte{'\r'}) }

func (b *Reader) ReadBytes(delim byte) ([]byte, error) {
	line := []byte{}
	for {
		part, err := b.ReadSlice(delim)
		if line = append(line, part...); err != ErrBufferFull {
			return line, err
		}
	}
}

func (b *Reader) ReadString(delim byte) (string, error) {
	line, err := b.ReadBytes(delim)
	return string(line), err
}
