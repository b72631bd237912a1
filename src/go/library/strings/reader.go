// Reader, which reads from a string.

package strings

import (
	"errors"
	"io"
	"unicode/utf8"
)

type Reader struct {
	text     string
	offset   int
	runeSize int // of the last rune, if the last operation was ReadRune; otherwise 0
}

func NewReader(s string) *Reader { return &Reader{text: s} }
func (r *Reader) Reset(s string) { *r = Reader{text: s} }
func (r *Reader) Len() int       { return max(len(r.text)-r.offset, 0) }
func (r *Reader) Size() int64    { return int64(len(r.text)) }

// peek returns at most n of the unread bytes.
func (r *Reader) peek(n int) string {
	text := r.text
	start := min(r.offset, len(text))
	return text[start:min(start+n, len(text))]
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
		return 0, errors.New("strings.Reader.ReadAt: negative offset")
	}
	from := Reader{text: r.text, offset: int(off)}
	if n, err = from.Read(b); n < len(b) {
		err = io.EOF
	}
	return n, err
}

func (r *Reader) ReadByte() (byte, error) {
	next := r.peek(1)
	r.advance(len(next))
	if next == "" {
		return 0, io.EOF
	}
	return next[0], nil
}

func (r *Reader) ReadRune() (ch rune, size int, err error) {
	ch, size = utf8.DecodeRuneInString(r.peek(utf8.UTFMax))
	r.offset, r.runeSize = r.offset+size, size
	if size == 0 {
		return 0, 0, io.EOF
	}
	return ch, size, nil
}

func (r *Reader) UnreadByte() error {
	if r.offset == 0 {
		return errors.New("strings.Reader.UnreadByte: at beginning of string")
	}
	r.advance(-1)
	return nil
}

func (r *Reader) UnreadRune() error {
	switch {
	case r.offset == 0:
		return errors.New("strings.Reader.UnreadRune: at beginning of string")
	case r.runeSize == 0:
		return errors.New("strings.Reader.UnreadRune: previous operation was not ReadRune")
	}
	r.advance(-r.runeSize)
	return nil
}

func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	r.runeSize = 0
	if whence < io.SeekStart || whence > io.SeekEnd {
		return 0, errors.New("strings.Reader.Seek: invalid whence")
	}
	origins := [...]int{0, r.offset, len(r.text)}
	if offset += int64(origins[whence]); offset < 0 {
		return 0, errors.New("strings.Reader.Seek: negative position")
	}
	r.offset = int(offset)
	return offset, nil
}

func (r *Reader) WriteTo(w io.Writer) (n int64, err error) {
	rest, written := r.peek(r.Len()), 0
	if rest != "" {
		if written, err = io.WriteString(w, rest); written > len(rest) {
			panic("strings.Reader.WriteTo: invalid WriteString count")
		}
	}
	r.advance(written)
	if err == nil && written < len(rest) {
		err = io.ErrShortWrite
	}
	return int64(written), err
}
