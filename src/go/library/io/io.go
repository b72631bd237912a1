// The interfaces for streams of bytes, and the functions that read, copy and combine streams.

package io

import "errors"

var EOF = errors.New("EOF")

var ErrUnexpectedEOF = errors.New("unexpected EOF")

var ErrShortWrite = errors.New("short write")

var ErrShortBuffer = errors.New("short buffer")

var ErrNoProgress = errors.New("multiple Read calls return no data or error")

const (
	SeekStart   = 0
	SeekCurrent = 1
	SeekEnd     = 2
)

type Reader interface {
	Read(p []byte) (n int, err error)
}

type Writer interface {
	Write(p []byte) (n int, err error)
}

type Closer interface{ Close() error }

type Seeker interface {
	Seek(offset int64, whence int) (int64, error)
}

type ReadWriter interface {
	Reader
	Writer
}

type ReadCloser interface {
	Reader
	Closer
}

type WriteCloser interface {
	Writer
	Closer
}

type ReadWriteCloser interface {
	Reader
	Writer
	Closer
}

type ReadSeeker interface {
	Reader
	Seeker
}

type ReaderAt interface {
	ReadAt(p []byte, off int64) (n int, err error)
}

type WriterAt interface {
	WriteAt(p []byte, off int64) (n int, err error)
}

type ReaderFrom interface {
	ReadFrom(r Reader) (n int64, err error)
}

type WriterTo interface {
	WriteTo(w Writer) (n int64, err error)
}

type ByteReader interface{ ReadByte() (byte, error) }

type ByteWriter interface{ WriteByte(c byte) error }

type RuneReader interface {
	ReadRune() (r rune, size int, err error)
}

type StringWriter interface {
	WriteString(s string) (n int, err error)
}

var Discard Writer = discard{}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }

func (discard) WriteString(s string) (int, error) { return len(s), nil }

func WriteString(w Writer, s string) (n int, err error) {
	if direct, ok := w.(StringWriter); ok {
		return direct.WriteString(s)
	}
	return w.Write([]byte(s))
}

func ReadAll(r Reader) ([]byte, error) {
	all, chunk := []byte{}, make([]byte, 512)
	for {
		n, err := r.Read(chunk)
		all = append(all, chunk[:n]...)
		if err == EOF {
			return all, nil
		} else if err != nil {
			return all, err
		}
	}
}

func ReadFull(r Reader, buf []byte) (n int, err error) { return ReadAtLeast(r, buf, len(buf)) }

func ReadAtLeast(r Reader, buf []byte, least int) (int, error) {
	if least > len(buf) {
		return 0, ErrShortBuffer
	}
	total := 0
	for total < least {
		n, err := r.Read(buf[total:])
		total += n
		if err == nil || total >= least {
			continue
		}
		if total > 0 && err == EOF {
			err = ErrUnexpectedEOF
		}
		return total, err
	}
	return total, nil
}

func Copy(dst Writer, src Reader) (written int64, err error) {
	if source, ok := src.(WriterTo); ok {
		return source.WriteTo(dst)
	}
	if sink, ok := dst.(ReaderFrom); ok {
		return sink.ReadFrom(src)
	}
	size := int64(32 << 10)
	if limited, ok := src.(*LimitedReader); ok {
		size = max(1, min(size, limited.N))
	}
	chunk := make([]byte, size)
	for err == nil {
		var n int
		if n, err = src.Read(chunk); n > 0 {
			n, failure := writeAll(dst, chunk[:n])
			written += int64(n)
			if failure != nil {
				return written, failure
			}
		}
	}
	if err == EOF {
		err = nil
	}
	return written, err
}

// writeAll writes p in one call, and treats a partial write as an error.
func writeAll(w Writer, p []byte) (int, error) {
	n, err := w.Write(p)
	if err == nil && n != len(p) {
		err = ErrShortWrite
	}
	return n, err
}

func CopyN(dst Writer, src Reader, n int64) (written int64, err error) {
	written, err = Copy(dst, LimitReader(src, n))
	if written == n {
		err = nil
	} else if err == nil && written < n {
		err = EOF
	}
	return written, err
}

type LimitedReader struct {
	R Reader
	N int64
}

func LimitReader(r Reader, n int64) Reader { return &LimitedReader{r, n} }

func (l *LimitedReader) Read(p []byte) (int, error) {
	if l.N < 1 {
		return 0, EOF
	}
	n, err := l.R.Read(p[:min(int64(len(p)), l.N)])
	l.N -= int64(n)
	return n, err
}

type multiWriter struct{ writers []Writer }

func MultiWriter(writers ...Writer) Writer { return &multiWriter{append([]Writer{}, writers...)} }

func (m *multiWriter) Write(p []byte) (int, error) {
	for _, w := range m.writers {
		if n, err := writeAll(w, p); err != nil {
			return n, err
		}
	}
	return len(p), nil
}

type multiReader struct{ readers []Reader }

func MultiReader(readers ...Reader) Reader { return &multiReader{append([]Reader{}, readers...)} }

func (m *multiReader) Read(p []byte) (int, error) {
	for len(m.readers) > 0 {
		n, err := m.readers[0].Read(p)
		if err != EOF {
			return n, err
		}
		m.readers = m.readers[1:]
		if n > 0 && len(m.readers) > 0 {
			return n, nil
		} else if n > 0 {
			return n, EOF
		}
	}
	return 0, EOF
}

type teeReader struct {
	r Reader
	w Writer
}

func TeeReader(r Reader, w Writer) Reader { return &teeReader{r, w} }

func (t *teeReader) Read(p []byte) (int, error) {
	n, err := t.r.Read(p)
	if n <= 0 {
		return n, err
	}
	if written, failure := t.w.Write(p[:n]); failure != nil {
		return written, failure
	}
	return n, err
}

type nopCloser struct{ Reader }

func NopCloser(r Reader) ReadCloser { return nopCloser{r} }

func (nopCloser) Close() error { return nil }
