// Scanner, which splits its input into tokens, and the split functions.

package bufio

import (
	"bytes"
	"errors"
	"io"
	"unicode"
	"unicode/utf8"
)

const MaxScanTokenSize = 1 << 16

var (
	ErrTooLong         = errors.New("bufio.Scanner: token too long")
	ErrNegativeAdvance = errors.New("bufio.Scanner: SplitFunc returns negative advance count")
	ErrAdvanceTooFar   = errors.New("bufio.Scanner: SplitFunc returns advance count beyond input")
	ErrFinalToken      = errors.New("final token")
)

type SplitFunc func(data []byte, atEOF bool) (advance int, token []byte, err error)

type Scanner struct {
	in       io.Reader
	split    SplitFunc
	limit    int // storage stops growing at this size
	storage  []byte
	unread   []byte // a part of storage
	token    []byte
	err      error
	stalls   int // consecutive tokens that consumed nothing after the end of the input
	started  bool
	finished bool
}

func NewScanner(r io.Reader) *Scanner {
	return &Scanner{in: r, split: ScanLines, limit: MaxScanTokenSize}
}
func (s *Scanner) Bytes() []byte { return s.token }
func (s *Scanner) Text() string  { return string(s.token) }

func (s *Scanner) Err() error {
	if s.err != io.EOF {
		return s.err
	}
	return nil
}

func (s *Scanner) Split(split SplitFunc) {
	if s.started {
		panic("Split called after Scan")
	}
	s.split = split
}

func (s *Scanner) Buffer(buf []byte, max int) {
	if s.started {
		panic("Buffer called after Scan")
	}
	s.storage, s.unread, s.limit = buf[:cap(buf)], buf[:0], max
}

// fail records the first error other than the end of the input, and returns false.
func (s *Scanner) fail(err error) bool {
	if s.Err() == nil {
		s.err = err
	}
	return false
}

func (s *Scanner) Scan() bool {
	s.started = true
	for !s.finished {
		atEOF := s.err != nil
		if len(s.unread) > 0 || atEOF {
			advance, token, err := s.split(s.unread, atEOF)
			switch {
			case err == ErrFinalToken:
				s.token, s.finished = token, true
				return token != nil
			case err != nil:
				return s.fail(err)
			case advance < 0:
				return s.fail(ErrNegativeAdvance)
			case advance > len(s.unread):
				return s.fail(ErrAdvanceTooFar)
			}
			s.token, s.unread = token, s.unread[advance:]
			if token != nil {
				if s.stalls++; advance > 0 || !atEOF {
					s.stalls = 0
				} else if s.stalls > 100 {
					panic("bufio.Scan: too many empty tokens without progressing")
				}
				return true
			}
		}
		if atEOF {
			s.unread = s.storage[:0]
			return false
		}
		if !s.fill() {
			return s.fail(ErrTooLong)
		}
	}
	return false
}

// fill reads more bytes. It returns false if the buffer is full and must not grow.
func (s *Scanner) fill() bool {
	kept, size := len(s.unread), len(s.storage)
	if kept == size {
		if size >= s.limit {
			return false
		}
		if size *= 2; size == 0 {
			size = defaultSize
		}
		s.storage = make([]byte, min(size, s.limit))
	}
	if room := cap(s.unread); room == kept || room < size-size/2 {
		s.unread = append(s.storage[:0], s.unread...)
	}
	n, err := readSome(s.in.Read, s.unread[kept:cap(s.unread)], 101)
	s.unread, s.err = s.unread[:kept+n], err
	return true
}

func ScanBytes(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if len(data) == 0 {
		return 0, nil, nil
	}
	return 1, data[:1], nil
}

func ScanRunes(data []byte, atEOF bool) (advance int, token []byte, err error) {
	r, size := utf8.DecodeRune(data)
	switch {
	case size == 0 || !atEOF && !utf8.FullRune(data):
		return 0, nil, nil
	case r == utf8.RuneError:
		return size, []byte(string(r)), nil
	}
	return size, data[:size], nil
}

func ScanLines(data []byte, atEOF bool) (advance int, token []byte, err error) {
	line, rest, found := bytes.Cut(data, []byte{'\n'})
	if !found && (!atEOF || len(data) == 0) {
		return 0, nil, nil
	}
	return len(data) - len(rest), withoutReturn(line), nil
}

func ScanWords(data []byte, atEOF bool) (advance int, token []byte, err error) {
	word := bytes.TrimLeftFunc(data, unicode.IsSpace)
	skipped := len(data) - len(word)
	if end := bytes.IndexFunc(word, unicode.IsSpace); end >= 0 {
		_, size := utf8.DecodeRune(word[end:])
		return skipped + end + size, word[:end], nil
	}
	if atEOF {
		return len(data), word, nil
	}
	return skipped, nil, nil
}
