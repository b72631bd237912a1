// Conversions of strings, and other operations for which the compiler generates a call.
package builtin

import "strconv"

func runeToString(r int64) string
func bytesToString(b []byte) string
func runesToString(r []rune) string
func copyString(dst []byte, src string) int

// fillBytes and fillRunes initialize a new slice that has the right length.
func fillBytes(dst []byte, src string)
func fillRunes(dst []rune, src string)
func countRunes(s string) int

func stringToBytes(s string) []byte {
	bytes := make([]byte, len(s))
	fillBytes(bytes, s)
	return bytes
}

// minFloat propagates NaN, and takes negative zero as less than zero.
func minFloat(a, b float64) float64 {
	if a != a || a < b || a == b && 1/a < 0 {
		return a
	}
	return b
}

func maxFloat(a, b float64) float64 {
	if a != a || a > b || a == b && 1/a > 0 {
		return a
	}
	return b
}

// checkArrayLength panics unless a slice is long enough for a conversion to an array.
func checkArrayLength(have, want int) {
	if have < want {
		panic(boundsError("runtime error: cannot convert slice with length " + strconv.Itoa(have) +
			" to array or pointer to array with length " + strconv.Itoa(want)))
	}
}

// panicUnsignedIndex reports an index that is too large for an int.
func panicUnsignedIndex(index uint64, length int) {
	panic(boundsError("runtime error: index out of range [" + strconv.FormatUint(index, 10) +
		"] with length " + strconv.Itoa(length)))
}
