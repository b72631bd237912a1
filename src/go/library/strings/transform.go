// Joining, repeating, mapping and replacing of strings.

package strings

import (
	"io"
	"unicode"
	"unicode/utf8"
)

func repeat(s string, count int) string

func Clone(s string) string                { return s }
func ToUpper(s string) string              { return Map(unicode.ToUpper, s) }
func ToLower(s string) string              { return Map(unicode.ToLower, s) }
func ToTitle(s string) string              { return Map(unicode.ToTitle, s) }
func ReplaceAll(s, old, new string) string { return Replace(s, old, new, -1) }

func Repeat(s string, count int) string {
	if count < 0 {
		panic("strings: negative Repeat count")
	}
	if s != "" && count > (1<<63-1)/len(s) {
		panic("strings: Repeat output length overflow")
	}
	return repeat(s, count)
}

func Join(elems []string, sep string) string {
	var out []byte
	for i, elem := range elems {
		if i > 0 {
			out = append(out, sep...)
		}
		out = append(out, elem...)
	}
	return string(out)
}

func Map(mapping func(rune) rune, s string) string {
	out := make([]rune, 0, len(s))
	for _, r := range s {
		if r = mapping(r); r >= 0 {
			out = append(out, r)
		}
	}
	return string(out)
}

func Title(s string) string {
	inWord := false
	return Map(func(r rune) rune {
		isFirst := !inWord
		inWord = r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) || r >= utf8.RuneSelf && !unicode.IsSpace(r)
		if isFirst {
			return unicode.ToTitle(r)
		}
		return r
	}, s)
}

func ToValidUTF8(s, replacement string) string {
	var out []byte
	wasValid := true
	for i, r := range s {
		valid := r != utf8.RuneError || !utf8.isInvalidAt(s, i)
		if valid {
			out = utf8.AppendRune(out, r)
		} else if wasValid {
			out = append(out, replacement...)
		}
		wasValid = valid
	}
	return string(out)
}

func Replace(s, old, new string, n int) string {
	if n == 0 {
		return s
	}
	if n < 0 || n > len(s) {
		n = len(s) + 1
	}
	if old != "" {
		return Join(SplitN(s, old, n+1), new)
	}
	// The empty string occurs before each rune, and at the end.
	out := new + Join(SplitN(s, "", n), new)
	if s != "" && n > utf8.RuneCountInString(s) {
		out += new
	}
	return out
}

type Replacer struct{ pairs []string }

func NewReplacer(oldnew ...string) *Replacer {
	if len(oldnew)%2 != 0 {
		panic("strings.NewReplacer: odd argument count")
	}
	return &Replacer{append([]string{}, oldnew...)}
}

func (r *Replacer) Replace(s string) string {
	pairs := append([]string{}, r.pairs...) // a private copy takes no steps to read
	var out []byte
	for i := 0; i <= len(s); {
		matched, emptyMatched := 0, false
		for p := 0; p < len(pairs) && matched == 0; p += 2 {
			if old := pairs[p]; occursAt(s, old, i) && (old != "" || !emptyMatched) {
				out = append(out, pairs[p+1]...)
				matched = len(old)
				if old == "" {
					emptyMatched = true
				}
			}
		}
		if matched == 0 && i < len(s) {
			out = append(out, s[i])
		}
		i += max(matched, 1)
	}
	return string(out)
}

func (r *Replacer) WriteString(w io.Writer, s string) (n int, err error) {
	return io.WriteString(w, r.Replace(s))
}
