// Random numbers, version 2. The package functions, and generators that are seeded from the clock, make
// nondeterministic choices. With any other seed, a PCG gives Go's integers, fractions and permutations.

package rand

import (
	"builtin"
	"math"
)

// bits returns 64 random bits.
func bits() uint64

// isFromClock reports whether a seed was computed from the current time.
func isFromClock(seed int64) bool

type Source interface{ Uint64() uint64 }

// A PCG is O'Neill's permuted congruential generator with 128 bits of state and the DXSM output function.
type PCG struct {
	high, low uint64
	random    bool
}

func NewPCG(seed1, seed2 uint64) *PCG {
	source := new(PCG)
	source.Seed(seed1, seed2)
	return source
}

func (p *PCG) Seed(seed1, seed2 uint64) {
	if isFromClock(int64(seed1)) || isFromClock(int64(seed2)) {
		*p = PCG{random: true}
	} else {
		*p = PCG{high: seed1, low: seed2}
	}
}

// isRandom reports whether the source is nondeterministic. It writes the state, so that sharing it is a race.
func (p *PCG) isRandom() bool {
	if !p.random {
		return false
	}
	p.low = 0
	return true
}

// upperProduct returns the upper 64 bits of a*b.
func upperProduct(a, b uint64) uint64 {
	const half = 1<<32 - 1
	middle := (a>>32)*(b&half) + (a&half)*(b&half)>>32
	return (a>>32)*(b>>32) + middle>>32 + (middle&half+(a&half)*(b>>32))>>32
}

func (p *PCG) Uint64() uint64 {
	if p.isRandom() {
		return bits()
	}
	const factor, increment = 0x2360ed051fc65da44385df649fccf645, 0x5851f42d4c957f2d14057b7ef767814f
	const word = 1<<64 - 1
	high, low := p.high, p.low
	high = high*(factor&word) + low*(factor>>64) + upperProduct(low, factor&word) + increment>>64
	if low = low*(factor&word) + increment&word; low < increment&word {
		high++
	}
	p.high, p.low = high, low
	high = (high ^ high>>32) * 0xda942042e4dd58b5
	return (high ^ high>>48) * (low | 1)
}

type Rand struct {
	src    Source
	global bool // whether it serves a package function, and has no source
}

func New(src Source) *Rand { return &Rand{src: src} }

// global returns a new generator each time, so that the package functions share no memory.
func global() *Rand { return &Rand{global: true} }

func (r *Rand) isRandom() bool {
	own, ok := r.src.(*PCG)
	return ok && own.isRandom() || r.global
}

// below returns a number from 0 to n-1, by Lemire's method.
func (r *Rand) below(n uint64) uint64 {
	if n < 1<<63 && r.isRandom() {
		return uint64(builtin.random(int(n)))
	}
	if n&(n-1) == 0 {
		return r.Uint64() & (n - 1)
	}
	for {
		if drawn := r.Uint64(); drawn*n >= -n%n {
			return upperProduct(drawn, n)
		}
	}
}

func (r *Rand) checked(n uint64, valid bool, function string) uint64 {
	if !valid {
		panic("invalid argument to " + function)
	}
	return r.below(n)
}

// upper returns the upper count bits of a draw.
func (r *Rand) upper(count int) uint64 {
	if r.isRandom() {
		return uint64(builtin.random(1 << count))
	}
	return r.Uint64() >> (64 - count)
}

func (r *Rand) Uint64() uint64 {
	if r.global {
		return bits()
	}
	return r.src.Uint64()
}

func (r *Rand) Int64() int64 {
	if r.isRandom() {
		return int64(builtin.random(1<<63 - 1))
	}
	return int64(r.Uint64() << 1 >> 1)
}

func (r *Rand) Int() int                { return int(r.Int64()) }
func (r *Rand) Int32() int32            { return int32(r.upper(31)) }
func (r *Rand) Uint() uint              { return uint(r.Uint64()) }
func (r *Rand) Uint32() uint32          { return uint32(r.upper(32)) }
func (r *Rand) IntN(n int) int          { return int(r.checked(uint64(n), n > 0, "IntN")) }
func (r *Rand) Int32N(n int32) int32    { return int32(r.checked(uint64(n), n > 0, "Int32N")) }
func (r *Rand) Int64N(n int64) int64    { return int64(r.checked(uint64(n), n > 0, "Int64N")) }
func (r *Rand) UintN(n uint) uint       { return uint(r.checked(uint64(n), n > 0, "UintN")) }
func (r *Rand) Uint32N(n uint32) uint32 { return uint32(r.checked(uint64(n), n > 0, "Uint32N")) }
func (r *Rand) Uint64N(n uint64) uint64 { return r.checked(n, n > 0, "Uint64N") }
func (r *Rand) Float64() float64        { return float64(r.below(1<<53)) / (1 << 53) }

func (r *Rand) Float32() float32 {
	if r.isRandom() {
		return float32(builtin.random(1<<24)) / (1 << 24)
	}
	return float32(r.Uint32()%(1<<24)) / (1 << 24)
}

// ExpFloat64 and NormFloat64 have Go's distributions, but not its sequences.
func (r *Rand) ExpFloat64() float64 { return math.Log((1 << 53) / float64(r.below(1<<53-1)+1)) }

func (r *Rand) NormFloat64() float64 {
	return math.Sqrt(2*r.ExpFloat64()) * math.Cos(2*math.Pi*r.Float64())
}

func (r *Rand) Shuffle(n int, swap func(i, j int)) {
	if n < 0 {
		panic("invalid argument to Shuffle")
	}
	for ; n > 1; n-- {
		swap(n-1, r.IntN(n))
	}
}

func (r *Rand) Perm(n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	r.Shuffle(n, func(i, j int) { order[i], order[j] = order[j], order[i] })
	return order
}

type intType interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~uintptr
}

func N[Int intType](n Int) Int { return Int(global().checked(uint64(n), n > 0, "N")) }

func Int() int                           { return global().Int() }
func Int32() int32                       { return global().Int32() }
func Int64() int64                       { return global().Int64() }
func Uint() uint                         { return uint(bits()) }
func Uint32() uint32                     { return global().Uint32() }
func Uint64() uint64                     { return bits() }
func IntN(n int) int                     { return global().IntN(n) }
func Int32N(n int32) int32               { return global().Int32N(n) }
func Int64N(n int64) int64               { return global().Int64N(n) }
func UintN(n uint) uint                  { return global().UintN(n) }
func Uint32N(n uint32) uint32            { return global().Uint32N(n) }
func Uint64N(n uint64) uint64            { return global().Uint64N(n) }
func Float32() float32                   { return global().Float32() }
func Float64() float64                   { return global().Float64() }
func ExpFloat64() float64                { return global().ExpFloat64() }
func NormFloat64() float64               { return global().NormFloat64() }
func Shuffle(n int, swap func(i, j int)) { global().Shuffle(n, swap) }
func Perm(n int) []int                   { return global().Perm(n) }
