// Package bits counts and rearranges the bits of unsigned integers.
package bits

const UintSize = 64

func Len64(x uint64) int
func OnesCount64(x uint64) int
func Reverse64(x uint64) uint64
func ReverseBytes64(x uint64) uint64
func Mul64(x, y uint64) (hi, lo uint64)

func LeadingZeros64(x uint64) int         { return 64 - Len64(x) }
func TrailingZeros64(x uint64) int        { return OnesCount64(^x & (x - 1)) }
func RotateLeft64(x uint64, k int) uint64 { return x<<(k&63) | x>>(-k&63) }

func Add64(x, y, carry uint64) (sum, carryOut uint64) {
	if sum = x + y + carry; sum < x || sum == x && carry != 0 {
		carryOut = 1
	}
	return sum, carryOut
}

func Sub64(x, y, borrow uint64) (diff, borrowOut uint64) {
	if x < y || x == y && borrow != 0 {
		borrowOut = 1
	}
	return x - y - borrow, borrowOut
}

func Len(x uint) int                { return Len64(uint64(x)) }
func OnesCount(x uint) int          { return OnesCount64(uint64(x)) }
func LeadingZeros(x uint) int       { return 64 - Len(x) }
func TrailingZeros(x uint) int      { return TrailingZeros64(uint64(x)) }
func RotateLeft(x uint, k int) uint { return x<<(k&63) | x>>(-k&63) }
func Reverse(x uint) uint           { return uint(Reverse64(uint64(x))) }
func ReverseBytes(x uint) uint      { return uint(ReverseBytes64(uint64(x))) }

func Len32(x uint32) int                  { return Len64(uint64(x)) }
func OnesCount32(x uint32) int            { return OnesCount64(uint64(x)) }
func LeadingZeros32(x uint32) int         { return 32 - Len32(x) }
func TrailingZeros32(x uint32) int        { return TrailingZeros64(uint64(x) | 1<<32) }
func RotateLeft32(x uint32, k int) uint32 { return x<<(k&31) | x>>(-k&31) }
func Reverse32(x uint32) uint32           { return uint32(Reverse64(uint64(x)) >> 32) }
func ReverseBytes32(x uint32) uint32      { return uint32(ReverseBytes64(uint64(x)) >> 32) }

func Len16(x uint16) int                  { return Len64(uint64(x)) }
func OnesCount16(x uint16) int            { return OnesCount64(uint64(x)) }
func LeadingZeros16(x uint16) int         { return 16 - Len16(x) }
func TrailingZeros16(x uint16) int        { return TrailingZeros64(uint64(x) | 1<<16) }
func RotateLeft16(x uint16, k int) uint16 { return x<<(k&15) | x>>(-k&15) }
func Reverse16(x uint16) uint16           { return uint16(Reverse64(uint64(x)) >> 48) }
func ReverseBytes16(x uint16) uint16      { return uint16(ReverseBytes64(uint64(x)) >> 48) }

func Len8(x uint8) int                 { return Len64(uint64(x)) }
func OnesCount8(x uint8) int           { return OnesCount64(uint64(x)) }
func LeadingZeros8(x uint8) int        { return 8 - Len8(x) }
func TrailingZeros8(x uint8) int       { return TrailingZeros64(uint64(x) | 1<<8) }
func RotateLeft8(x uint8, k int) uint8 { return x<<(k&7) | x>>(-k&7) }
func Reverse8(x uint8) uint8           { return uint8(Reverse64(uint64(x)) >> 56) }
