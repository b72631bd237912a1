// Package utf8 encodes and decodes runes.
package utf8

const (
	RuneError = '\uFFFD'
	RuneSelf  = 0x80
	MaxRune   = '\U0010FFFF'
	UTFMax    = 4
)

func RuneStart(b byte) bool                              { return b>>6 != 2 }
func ValidRune(r rune) bool                              { return r >= 0 && r <= MaxRune && (r < 0xD800 || r > 0xDFFF) }
func RuneCount(p []byte) int                             { return RuneCountInString(string(p)) }
func Valid(p []byte) bool                                { return ValidString(string(p)) }
func AppendRune(p []byte, r rune) []byte                 { return append(p, string(r)...) }
func DecodeRuneInString(s string) (r rune, size int)     { return decodeAt(s, 0) }
func DecodeLastRuneInString(s string) (r rune, size int) { return decodeBefore(s, len(s)) }
func FullRune(p []byte) bool                             { return FullRuneInString(string(p[:min(len(p), UTFMax)])) }

func RuneLen(r rune) int {
	if !ValidRune(r) {
		return -1
	}
	return len(string(r))
}

func RuneCountInString(s string) (n int) {
	for range s {
		n++
	}
	return n
}

func ValidString(s string) bool {
	for i, r := range s {
		if r == RuneError && isInvalidAt(s, i) {
			return false
		}
	}
	return true
}

func EncodeRune(p []byte, r rune) int {
	encoded := string(r)
	_ = p[len(encoded)-1]
	return copy(p, encoded)
}

func DecodeRune(p []byte) (r rune, size int) {
	if len(p) > 0 && p[0] < RuneSelf {
		return rune(p[0]), 1
	}
	return decodeAt(string(p[:min(len(p), UTFMax)]), 0)
}

func DecodeLastRune(p []byte) (r rune, size int) {
	return DecodeLastRuneInString(string(p[max(len(p)-UTFMax, 0):]))
}

func FullRuneInString(s string) bool {
	if len(s) == 0 || len(s) >= UTFMax {
		return len(s) > 0
	}
	// A rune is incomplete if more bytes can complete it. One of these endings then does.
	_, low := decodeAt(s+"\x80\x80\x80", 0)
	_, high := decodeAt(s+"\xBF\xBF\xBF", 0)
	return max(low, high) <= len(s)
}

// isInvalidAt tells whether the RuneError at s[i] stands for an invalid byte, and not for itself.
func isInvalidAt(s string, i int) bool { return s[i:min(i+3, len(s))] != "\uFFFD" }

// decodeAt decodes the first rune of s[i:]. Slicing a string copies it, so loops use offsets.
func decodeAt(s string, i int) (rune, int) {
	if i < len(s) && s[i] < RuneSelf {
		return rune(s[i]), 1
	}
	for _, r := range s[i:min(i+UTFMax, len(s))] {
		if r == RuneError && isInvalidAt(s, i) {
			return r, 1
		}
		return r, RuneLen(r)
	}
	return RuneError, 0
}

// decodeBefore decodes the last rune of s[:end].
func decodeBefore(s string, end int) (rune, int) {
	for size := 1; size <= min(end, UTFMax); size++ {
		if r, found := decodeAt(s, end-size); found == size && (size > 1 || r < RuneSelf) {
			return r, size
		}
	}
	return RuneError, min(end, 1)
}
