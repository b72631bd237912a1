// Reader, which reads from a byte slice.

package bytes

import (
	"errors"
	"io"
	"unicode/utf8"
)

type Reader struct {
	data     []byte
	offset   int
	runeSize int // of the last rune, if the last operation was ReadRune; otherwise 0
}

func NewReader(b []byte) *Reader { return &Reader{data: b} }
func (r *Reader) Reset(b []byte) { *r = Reader{data: b} }
func (r *Reader) Len() int       { return max(len(r.data)-r.offset, 0) }
func (r *Reader) Size() int64    { return int64(len(r.data)) }

// peek returns at most n of the unread bytes.
func (r *Reader) peek(n int) []byte {
	data := r.data
	start := min(r.offset, len(data))
	return data[start:min(start+n, len(data))]
}

func (r *Reader) advance(n int) { r.offset, r.runeSize = r.offset+n, 0 }

func (r *Reader) Read(b []byte) (n int, err error) {
	if r.Len() == 0 {
		return 0, io.EOF
	}
	n = copy(b, r.peek(len(b)))
	r.advance(n)
	return n, nil
}

func (r *Reader) ReadAt(b []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, errors.New("bytes.Reader.ReadAt: negative offset")
	}
	from := Reader{data: r.data, offset: int(off)}
	if n, err = from.Read(b); n < len(b) {
		err = io.EOF
	}
	return n, err
}

func (r *Reader) ReadByte() (byte, error) {
	next := r.peek(1)
	r.advance(len(next))
	if len(next) == 0 {
		return 0, io.EOF
	}
	return next[0], nil
}

func (r *Reader) ReadRune() (ch rune, size int, err error) {
	ch, size = utf8.DecodeRune(r.peek(utf8.UTFMax))
	r.offset, r.runeSize = r.offset+size, size
	if size == 0 {
		return 0, 0, io.EOF
	}
	return ch, size, nil
}

func (r *Reader) UnreadByte() error {
	if r.offset == 0 {
		return errors.New("bytes.Reader.UnreadByte: at beginning of slice")
	}
	r.advance(-1)
	return nil
}

func (r *Reader) UnreadRune() error {
	switch {
	case r.offset == 0:
		return errors.New("bytes.Reader.UnreadRune: at beginning of slice")
	case r.runeSize == 0:
		return errors.New("bytes.Reader.UnreadRune: previous operation was not ReadRune")
	}
	r.advance(-r.runeSize)
	return nil
}

func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	r.runeSize = 0
	if whence < io.SeekStart || whence > io.SeekEnd {
		return 0, errors.New("bytes.Reader.Seek: invalid whence")
	}
	origins := [...]int{0, r.offset, len(r.data)}
	if offset += int64(origins[whence]); offset < 0 {
		return 0, errors.New("bytes.Reader.Seek: negative position")
	}
	r.offset = int(offset)
	return offset, nil
}

func (r *Reader) WriteTo(w io.Writer) (n int64, err error) {
	rest, written := r.peek(r.Len()), 0
	if len(rest) > 0 {
		if written, err = w.Write(rest); written > len(rest) {
			panic("bytes.Reader.WriteTo: invalid Write count")
		}
	}
	r.advance(written)
	if err == nil && written < len(rest) {
		err = io.ErrShortWrite
	}
	return int64(written), err
}
