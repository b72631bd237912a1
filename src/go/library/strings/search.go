// Package strings works on UTF-8 text. This file searches and compares.
package strings

import (
	"unicode"
	"unicode/utf8"
)

// indexFrom returns the first offset of substr in s that is at least from, or -1. Slicing a string copies it,
// so loops use offsets.
func indexFrom(s, substr string, from int) int

func LastIndex(s, substr string) int

func Index(s, substr string) int                    { return indexFrom(s, substr, 0) }
func IndexByte(s string, c byte) int                { return Index(s, string([]byte{c})) }
func IndexAny(s, chars string) int                  { return IndexFunc(s, oneOf(chars)) }
func LastIndexByte(s string, c byte) int            { return LastIndex(s, string([]byte{c})) }
func LastIndexAny(s, chars string) int              { return LastIndexFunc(s, oneOf(chars)) }
func Contains(s, substr string) bool                { return Index(s, substr) >= 0 }
func ContainsAny(s, chars string) bool              { return IndexAny(s, chars) >= 0 }
func ContainsRune(s string, r rune) bool            { return IndexRune(s, r) >= 0 }
func ContainsFunc(s string, f func(rune) bool) bool { return IndexFunc(s, f) >= 0 }
func HasPrefix(s, prefix string) bool               { return occursAt(s, prefix, 0) }
func HasSuffix(s, suffix string) bool               { return occursAt(s, suffix, len(s)-len(suffix)) }

func occursAt(s, substr string, i int) bool {
	return i >= 0 && i+len(substr) <= len(s) && s[i:i+len(substr)] == substr
}

func oneOf(chars string) func(rune) bool {
	return func(r rune) bool { return ContainsRune(chars, r) }
}

func IndexRune(s string, r rune) int {
	if r == utf8.RuneError {
		return IndexFunc(s, func(found rune) bool { return found == r })
	}
	if !utf8.ValidRune(r) {
		return -1
	}
	return Index(s, string(r))
}

func IndexFunc(s string, f func(rune) bool) int {
	for i, r := range s {
		if f(r) {
			return i
		}
	}
	return -1
}

func LastIndexFunc(s string, f func(rune) bool) int {
	for end := len(s); end > 0; {
		r, size := utf8.decodeBefore(s, end)
		end -= size
		if f(r) {
			return end
		}
	}
	return -1
}

func Count(s, substr string) int {
	if substr == "" {
		return utf8.RuneCountInString(s) + 1
	}
	count := 0
	for i := Index(s, substr); i >= 0; i = indexFrom(s, substr, i+len(substr)) {
		count++
	}
	return count
}

func Compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

func EqualFold(s, t string) bool { return Map(smallestFold, s) == Map(smallestFold, t) }

// smallestFold returns the smallest rune that equals r under case folding.
func smallestFold(r rune) rune {
	for unicode.SimpleFold(r) > r {
		r = unicode.SimpleFold(r)
	}
	return unicode.SimpleFold(r)
}
