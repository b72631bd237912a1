// Package unicode classifies runes and maps their case, by Unicode 15.0.
package unicode

const (
	MaxRune         = '\U0010FFFF'
	ReplacementChar = '\uFFFD'
	MaxASCII        = '\u007F'
	MaxLatin1       = '\u00FF'
)

// class returns the letter that unicode.txt gives to the rune's general category.
func class(r rune) byte

func IsLetter(r rune) bool
func IsPrint(r rune) bool
func ToUpper(r rune) rune
func ToLower(r rune) rune
func ToTitle(r rune) rune
func SimpleFold(r rune) rune

func IsUpper(r rune) bool   { return class(r) == 'u' }
func IsLower(r rune) bool   { return class(r) == 'l' }
func IsTitle(r rune) bool   { return class(r) == 't' }
func IsDigit(r rune) bool   { return class(r) == 'd' }
func IsNumber(r rune) bool  { return class(r) == 'n' || IsDigit(r) }
func IsMark(r rune) bool    { return class(r) == 'm' }
func IsPunct(r rune) bool   { return class(r) == 'p' }
func IsSymbol(r rune) bool  { return class(r) == 's' }
func IsGraphic(r rune) bool { return class(r) != 'x' }
func IsControl(r rune) bool { return r >= 0 && r < ' ' || r >= 0x7F && r < 0xA0 }

func IsSpace(r rune) bool {
	if r < 0x80 {
		return r == ' ' || r >= '\t' && r <= '\r'
	}
	return r == 0x85 || r == 0x2028 || r == 0x2029 || class(r) == 'z'
}
