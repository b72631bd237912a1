// Conversion to and from Go's string and rune literals.

package strconv

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

func quote(s string, delimiter byte, asciiOnly bool) string

func Quote(s string) string                     { return quote(s, '"', false) }
func QuoteToASCII(s string) string              { return quote(s, '"', true) }
func QuoteRune(r rune) string                   { return quote(string(r), '\'', false) }
func QuoteRuneToASCII(r rune) string            { return quote(string(r), '\'', true) }
func AppendQuote(dst []byte, s string) []byte   { return append(dst, Quote(s)...) }
func AppendQuoteRune(dst []byte, r rune) []byte { return append(dst, QuoteRune(r)...) }
func IsPrint(r rune) bool                       { return unicode.IsPrint(r) }
func IsGraphic(r rune) bool                     { return unicode.IsGraphic(r) }

func CanBackquote(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' && r != '\t' || r == '`' || r == 0x7F || r == 0xFEFF
	})
}

func Unquote(s string) (string, error) {
	if len(s) < 2 || s[0] != s[len(s)-1] {
		return "", ErrSyntax
	}
	delimiter, body := s[0], s[1:len(s)-1]
	if delimiter == '`' && !strings.Contains(body, "`") {
		return strings.ReplaceAll(body, "\r", ""), nil
	}
	if delimiter != '"' && delimiter != '\'' {
		return "", ErrSyntax
	}
	var out []byte
	for i := 0; i < len(body); {
		char, size := unescape(body, i, delimiter)
		if size == 0 || delimiter == '\'' && i > 0 {
			return "", ErrSyntax
		}
		out = append(out, char...)
		i += size
	}
	return string(out), nil
}

// unescape decodes the character or escape sequence at s[i]. The size is 0 if it is invalid.
func unescape(s string, i int, delimiter byte) (char string, size int) {
	switch {
	case s[i] == delimiter || s[i] == '\n' || s[i] == '\\' && i == len(s)-1:
		return "", 0
	case s[i] != '\\':
		r, size := utf8.decodeAt(s, i)
		return string(r), size
	}
	letter, skip, base := s[i+1:i+2], 2, 16
	if at := strings.Index(`abfnrtv\`, letter); at >= 0 {
		return "\a\b\f\n\r\t\v\\"[at : at+1], 2
	}
	switch letter[0] {
	case delimiter:
		return letter, 2
	case 'x':
		size = 4
	case 'u':
		size = 6
	case 'U':
		size = 10
	default:
		size, skip, base = 4, 1, 8
	}
	if i+size > len(s) {
		return "", 0
	}
	code, _, err := parseUnsigned(s[i+skip:i+size], base, 31)
	switch {
	case err == nil && size == 4 && code <= 0xFF:
		return string([]byte{byte(code)}), size
	case err == nil && size > 4 && utf8.ValidRune(rune(code)):
		return string(rune(code)), size
	}
	return "", 0
}
