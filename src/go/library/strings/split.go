// Splitting, cutting and trimming of strings.

package strings

import (
	"unicode"
	"unicode/utf8"
)

func Split(s, sep string) []string              { return split(s, sep, -1, 0) }
func SplitN(s, sep string, n int) []string      { return split(s, sep, n, 0) }
func SplitAfter(s, sep string) []string         { return split(s, sep, -1, len(sep)) }
func SplitAfterN(s, sep string, n int) []string { return split(s, sep, n, len(sep)) }
func Fields(s string) []string                  { return FieldsFunc(s, unicode.IsSpace) }

// split returns at most limit parts, unless limit is negative. Each keeps that many bytes of its separator.
func split(s, sep string, limit, keep int) []string {
	if limit == 0 {
		return nil
	}
	count := Count(s, sep) + 1
	if sep == "" {
		count -= 2 // there is no part before the first rune or after the last
	}
	if limit > 0 {
		count = min(count, limit)
	}
	parts := make([]string, count)
	start := 0
	for i := range parts {
		end := len(s)
		if i < count-1 {
			end = indexFrom(s, sep, start)
			if sep == "" {
				_, size := utf8.decodeAt(s, start)
				end += size
			}
		}
		parts[i] = s[start:min(end+keep, len(s))]
		start = end + len(sep)
	}
	return parts
}

func FieldsFunc(s string, f func(rune) bool) []string {
	bounds := fieldBounds(s, f)
	fields := make([]string, len(bounds)/2)
	for i := range fields {
		fields[i] = s[bounds[2*i]:bounds[2*i+1]]
	}
	return fields
}

// fieldBounds returns the start and the end of each field, in turn.
func fieldBounds(s string, isSeparator func(rune) bool) []int {
	var bounds []int
	for i, r := range s {
		if inField := len(bounds)%2 == 1; inField == isSeparator(r) {
			bounds = append(bounds, i)
		}
	}
	if len(bounds)%2 == 1 {
		bounds = append(bounds, len(s))
	}
	return bounds
}

func Cut(s, sep string) (before, after string, found bool) {
	i := Index(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}

func CutPrefix(s, prefix string) (after string, found bool) {
	return TrimPrefix(s, prefix), HasPrefix(s, prefix)
}

func CutSuffix(s, suffix string) (before string, found bool) {
	return TrimSuffix(s, suffix), HasSuffix(s, suffix)
}

func Trim(s, cutset string) string                { return TrimFunc(s, oneOf(cutset)) }
func TrimLeft(s, cutset string) string            { return TrimLeftFunc(s, oneOf(cutset)) }
func TrimRight(s, cutset string) string           { return TrimRightFunc(s, oneOf(cutset)) }
func TrimSpace(s string) string                   { return TrimFunc(s, unicode.IsSpace) }
func TrimFunc(s string, f func(rune) bool) string { return TrimRightFunc(TrimLeftFunc(s, f), f) }

func TrimLeftFunc(s string, f func(rune) bool) string {
	for i, r := range s {
		if !f(r) {
			return s[i:]
		}
	}
	return ""
}

func TrimRightFunc(s string, f func(rune) bool) string {
	for end := len(s); end > 0; {
		r, size := utf8.decodeBefore(s, end)
		if !f(r) {
			return s[:end]
		}
		end -= size
	}
	return ""
}

func TrimPrefix(s, prefix string) string {
	if !HasPrefix(s, prefix) {
		return s
	}
	return s[len(prefix):]
}

func TrimSuffix(s, suffix string) string {
	if !HasSuffix(s, suffix) {
		return s
	}
	return s[:len(s)-len(suffix)]
}
