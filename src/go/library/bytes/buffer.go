// Buffer, a queue of bytes.

package bytes

import (
	"errors"
	"io"
	"unicode/utf8"
)

const MinRead = 512

type Buffer struct {
	buf      []byte
	off      int  // number of bytes already read
	lastRead int8 // size of the last rune after ReadRune, -1 after another read, otherwise 0
}

func NewBuffer(buf []byte) *Buffer     { return &Buffer{buf: buf} }
func NewBufferString(s string) *Buffer { return NewBuffer([]byte(s)) }

func (b *Buffer) Bytes() []byte                           { return b.buf[b.off:] }
func (b *Buffer) Len() int                                { return len(b.Bytes()) }
func (b *Buffer) Reset()                                  { *b = Buffer{buf: b.buf[:0]} }
func (b *Buffer) WriteString(s string) (n int, err error) { return b.Write([]byte(s)) }
func (b *Buffer) WriteRune(r rune) (n int, err error)     { return b.WriteString(string(r)) }

func (b *Buffer) String() string {
	if b == nil {
		return "<nil>"
	}
	return string(b.Bytes())
}

func (b *Buffer) Truncate(n int) {
	switch {
	case n < 0 || n > b.Len():
		panic("bytes.Buffer: truncation out of range")
	case n == 0:
		b.Reset()
	default:
		b.buf, b.lastRead = b.buf[:b.off+n], 0
	}
}

func (b *Buffer) Grow(n int) {
	if n < 0 {
		panic("bytes.Buffer.Grow: negative count")
	}
	if b.off > 0 && b.Len() == 0 {
		b.Reset()
	}
	b.reserve(n)
}

// reserve returns b.buf, with room for n more bytes. It drops the bytes already read if it has to make room.
func (b *Buffer) reserve(n int) []byte {
	buf := b.buf
	if n <= cap(buf)-len(buf) {
		return buf
	}
	unread := buf[b.off:]
	if needed := len(unread) + n; needed > cap(buf)/2 && (len(unread) > 0 || needed > cap(buf)) {
		buf = make([]byte, 0, max(needed, 2*cap(buf), 64))
	}
	b.buf, b.off = append(buf[:0], unread...), 0
	return b.buf
}

func (b *Buffer) Write(p []byte) (n int, err error) {
	b.buf, b.lastRead = append(b.reserve(len(p)), p...), 0
	return len(p), nil
}

func (b *Buffer) WriteByte(c byte) error {
	b.buf, b.lastRead = append(b.reserve(1), c), 0
	return nil
}

func (b *Buffer) Next(n int) []byte {
	unread := b.Bytes()
	next := unread[:min(n, len(unread))]
	b.off, b.lastRead = b.off+len(next), -int8(min(len(next), 1))
	return next
}

// exhausted tells whether all has been read, and then makes the memory available for writing.
func (b *Buffer) exhausted() bool {
	if b.Len() > 0 {
		return false
	}
	b.Reset()
	return true
}

func (b *Buffer) Read(p []byte) (n int, err error) {
	if b.exhausted() && len(p) > 0 {
		return 0, io.EOF
	}
	return copy(p, b.Next(len(p))), nil
}

func (b *Buffer) ReadByte() (byte, error) {
	if b.exhausted() {
		return 0, io.EOF
	}
	return b.Next(1)[0], nil
}

func (b *Buffer) ReadRune() (r rune, size int, err error) {
	if b.exhausted() {
		return 0, 0, io.EOF
	}
	r, size = utf8.DecodeRune(b.Bytes())
	b.off, b.lastRead = b.off+size, int8(size)
	return r, size, nil
}

func (b *Buffer) UnreadByte() error {
	if b.lastRead == 0 {
		return errors.New("bytes.Buffer: UnreadByte: previous operation was not a successful read")
	}
	b.off, b.lastRead = max(b.off-1, 0), 0
	return nil
}

func (b *Buffer) UnreadRune() error {
	size := int(b.lastRead)
	if size <= 0 {
		return errors.New("bytes.Buffer: UnreadRune: previous operation was not a successful ReadRune")
	}
	b.off, b.lastRead = max(b.off-size, 0), 0
	return nil
}

func (b *Buffer) ReadBytes(delim byte) (line []byte, err error) {
	n := IndexByte(b.Bytes(), delim) + 1
	if n == 0 {
		n, err = b.Len(), io.EOF
	}
	line = append(line, b.Next(n)...)
	b.lastRead = -1
	return line, err
}

func (b *Buffer) ReadString(delim byte) (line string, err error) {
	read, err := b.ReadBytes(delim)
	return string(read), err
}

func (b *Buffer) ReadFrom(r io.Reader) (n int64, err error) {
	b.lastRead = 0
	for err == nil {
		buf, count := b.reserve(MinRead), 0
		count, err = r.Read(buf[len(buf):cap(buf)])
		if count < 0 {
			panic(errors.New("bytes.Buffer: reader returned negative count from Read"))
		}
		b.buf = buf[:len(buf)+count]
		n += int64(count)
	}
	if err == io.EOF {
		err = nil
	}
	return n, err
}

func (b *Buffer) WriteTo(w io.Writer) (n int64, err error) {
	count := 0
	if unread := b.Bytes(); len(unread) > 0 {
		if count, err = w.Write(unread); count > len(unread) {
			panic("bytes.Buffer.WriteTo: invalid Write count")
		}
	}
	b.off, b.lastRead = b.off+count, 0
	if err == nil && !b.exhausted() {
		err = io.ErrShortWrite
	}
	return int64(count), err
}
