// Package bytes works on byte slices as package strings does on strings. Parts share the original's memory.
package bytes

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

func Equal(a, b []byte) bool                        { return len(a) == len(b) && string(a) == string(b) }
func EqualFold(s, t []byte) bool                    { return strings.EqualFold(string(s), string(t)) }
func Compare(a, b []byte) int                       { return strings.Compare(string(a), string(b)) }
func Count(s, sep []byte) int                       { return strings.Count(string(s), string(sep)) }
func Contains(b, subslice []byte) bool              { return Index(b, subslice) >= 0 }
func ContainsAny(b []byte, chars string) bool       { return IndexAny(b, chars) >= 0 }
func ContainsRune(b []byte, r rune) bool            { return IndexRune(b, r) >= 0 }
func ContainsFunc(b []byte, f func(rune) bool) bool { return IndexFunc(b, f) >= 0 }
func IndexAny(s []byte, chars string) int           { return IndexFunc(s, strings.oneOf(chars)) }
func IndexByte(b []byte, c byte) int                { return Index(b, []byte{c}) }
func IndexRune(s []byte, r rune) int {
	return IndexFunc(s, func(found rune) bool { return found == r })
}
func LastIndex(s, sep []byte) int                    { return strings.LastIndex(string(s), string(sep)) }
func LastIndexByte(s []byte, c byte) int             { return LastIndex(s, []byte{c}) }
func HasPrefix(s, prefix []byte) bool                { return Equal(s[:min(len(prefix), len(s))], prefix) }
func HasSuffix(s, suffix []byte) bool                { return Equal(s[max(len(s)-len(suffix), 0):], suffix) }
func Runes(s []byte) []rune                          { return []rune(string(s)) }
func ToUpper(s []byte) []byte                        { return Map(unicode.ToUpper, s) }
func ToLower(s []byte) []byte                        { return Map(unicode.ToLower, s) }
func Map(mapping func(r rune) rune, s []byte) []byte { return []byte(strings.Map(mapping, string(s))) }
func ReplaceAll(s, old, new []byte) []byte           { return Replace(s, old, new, -1) }

func Index(s, sep []byte) int {
	// Doubling the searched prefix keeps the cost in proportion to the offset of the match.
	for end := len(sep) + 16; ; end *= 2 {
		if i := strings.Index(string(s[:min(end, len(s))]), string(sep)); i >= 0 || end >= len(s) {
			return i
		}
	}
}

func IndexFunc(s []byte, f func(r rune) bool) int {
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRune(s[i:])
		if f(r) {
			return i
		}
		i += size
	}
	return -1
}

func Clone(b []byte) []byte { return append(b[:0:0], b...) }

func Repeat(b []byte, count int) []byte {
	if count < 0 {
		panic("bytes: negative Repeat count")
	}
	if len(b) > 0 && count > (1<<63-1)/len(b) {
		panic("bytes: Repeat output length overflow")
	}
	return []byte(strings.repeat(string(b), count))
}

func Replace(s, old, new []byte, n int) []byte {
	if len(s) == 0 && (len(old) > 0 || n == 0) {
		return nil
	}
	return []byte(strings.Replace(string(s), string(old), string(new), n))
}

func Join(s [][]byte, sep []byte) []byte {
	if len(s) == 1 && len(s[0]) == 0 {
		return nil
	}
	texts := make([]string, len(s))
	for i, part := range s {
		texts[i] = string(part)
	}
	return []byte(strings.Join(texts, string(sep)))
}

func Split(s, sep []byte) [][]byte              { return split(s, sep, -1, 0) }
func SplitN(s, sep []byte, n int) [][]byte      { return split(s, sep, n, 0) }
func SplitAfter(s, sep []byte) [][]byte         { return split(s, sep, -1, len(sep)) }
func SplitAfterN(s, sep []byte, n int) [][]byte { return split(s, sep, n, len(sep)) }
func Fields(s []byte) [][]byte                  { return FieldsFunc(s, unicode.IsSpace) }

func split(s, sep []byte, limit, keep int) [][]byte {
	if limit == 0 {
		return nil
	}
	texts := strings.split(string(s), string(sep), limit, keep)
	parts := make([][]byte, len(texts))
	for i, text := range texts {
		parts[i] = s
		if i < len(texts)-1 {
			parts[i], s = s[:len(text):len(text)], s[len(text)+len(sep)-keep:]
		}
	}
	return parts
}

func FieldsFunc(s []byte, f func(rune) bool) [][]byte {
	bounds := strings.fieldBounds(string(s), f)
	fields := make([][]byte, len(bounds)/2)
	for i := range fields {
		end := bounds[2*i+1]
		fields[i] = s[bounds[2*i]:end:end]
	}
	return fields
}

func Cut(s, sep []byte) (before, after []byte, found bool) {
	i := Index(s, sep)
	if i < 0 {
		return s, nil, false
	}
	return s[:i], s[i+len(sep):], true
}

func CutPrefix(s, prefix []byte) (after []byte, found bool) {
	return TrimPrefix(s, prefix), HasPrefix(s, prefix)
}

func CutSuffix(s, suffix []byte) (before []byte, found bool) {
	return TrimSuffix(s, suffix), HasSuffix(s, suffix)
}

func Trim(s []byte, cutset string) []byte           { return TrimFunc(s, strings.oneOf(cutset)) }
func TrimLeft(s []byte, cutset string) []byte       { return TrimLeftFunc(s, strings.oneOf(cutset)) }
func TrimSpace(s []byte) []byte                     { return TrimFunc(s, unicode.IsSpace) }
func TrimFunc(s []byte, f func(r rune) bool) []byte { return TrimRightFunc(TrimLeftFunc(s, f), f) }
func TrimRight(s []byte, cutset string) []byte      { return TrimRightFunc(s, strings.oneOf(cutset)) }

func TrimLeftFunc(s []byte, f func(r rune) bool) []byte {
	if i := IndexFunc(s, func(r rune) bool { return !f(r) }); i >= 0 {
		return s[i:]
	}
	return nil
}

func TrimRightFunc(s []byte, f func(r rune) bool) []byte {
	for len(s) > 0 {
		r, size := utf8.DecodeLastRune(s)
		if !f(r) {
			break
		}
		s = s[:len(s)-size]
	}
	return s
}

func TrimPrefix(s, prefix []byte) []byte {
	if !HasPrefix(s, prefix) {
		return s
	}
	return s[len(prefix):]
}

func TrimSuffix(s, suffix []byte) []byte {
	if !HasSuffix(s, suffix) {
		return s
	}
	return s[:len(s)-len(suffix)]
}
