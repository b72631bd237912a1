// Random numbers. The package functions, and generators that are seeded from the clock, make nondeterministic
// choices. A generator with any other seed repeats its sequence, but that sequence is not Go's.

package rand

import (
	"builtin"
	"math"
)

// bits returns 64 random bits.
func bits() uint64

// isFromClock reports whether a seed was computed from the current time.
func isFromClock(seed int64) bool

type Source interface {
	Int63() int64
	Seed(seed int64)
}

type Source64 interface {
	Source
	Uint64() uint64
}

// An rngSource is the SplitMix64 generator, or is nondeterministic if its state is 0.
type rngSource struct{ state uint64 }

func NewSource(seed int64) Source {
	source := new(rngSource)
	source.Seed(seed)
	return source
}

func (s *rngSource) Seed(seed int64) {
	if isFromClock(seed) {
		s.state = 0
	} else {
		s.state = uint64(seed)<<1 | 1
	}
}

// isRandom reports whether the source is nondeterministic. It writes the state, so that sharing it is a race.
func (s *rngSource) isRandom() bool {
	if s.state != 0 {
		return false
	}
	s.state = 0
	return true
}

func (s *rngSource) Uint64() uint64 {
	if s.isRandom() {
		return bits()
	}
	n := s.state + 0x9e3779b97f4a7c16 // an even increment keeps the state odd
	s.state = n
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}

func (s *rngSource) Int63() int64 { return int64(s.Uint64() >> 1) }

type Rand struct {
	src    Source
	global bool // whether it serves a package function, and has no source
}

func New(src Source) *Rand { return &Rand{src: src} }

// global returns a new generator each time, so that the package functions share no memory.
func global() *Rand { return &Rand{global: true} }

// below returns a number from 0 to n-1.
func (r *Rand) below(n int64) int64 {
	if r.global {
		return int64(builtin.random(int(n)))
	}
	src := r.src
	if own, ok := src.(*rngSource); ok && own.isRandom() {
		return int64(builtin.random(int(n)))
	}
	return src.Int63() % n
}

func (r *Rand) checked(n int64, function string) int64 {
	if n <= 0 {
		panic("invalid argument to " + function)
	}
	return r.below(n)
}

func (r *Rand) Seed(seed int64)      { r.src.Seed(seed) }
func (r *Rand) Int() int             { return int(r.Int63()) }
func (r *Rand) Int31() int32         { return int32(r.below(1 << 31)) }
func (r *Rand) Int63() int64         { return r.below(1<<63 - 1) }
func (r *Rand) Uint32() uint32       { return uint32(r.below(1 << 32)) }
func (r *Rand) Intn(n int) int       { return int(r.checked(int64(n), "Intn")) }
func (r *Rand) Int31n(n int32) int32 { return int32(r.checked(int64(n), "Int31n")) }
func (r *Rand) Int63n(n int64) int64 { return r.checked(n, "Int63n") }
func (r *Rand) Float32() float32     { return float32(r.below(1<<24)) / (1 << 24) }
func (r *Rand) Float64() float64     { return float64(r.below(1<<53)) / (1 << 53) }

func (r *Rand) Uint64() uint64 {
	if r.global {
		return bits()
	}
	if src, ok := r.src.(Source64); ok {
		return src.Uint64()
	}
	return uint64(r.Uint32()) | uint64(r.Uint32())<<32
}

func (r *Rand) ExpFloat64() float64 { return math.Log(1 / r.positiveFraction()) }

// NormFloat64 uses the Box-Muller transform.
func (r *Rand) NormFloat64() float64 {
	return math.Sqrt(2*r.ExpFloat64()) * math.Cos(2*math.Pi*r.Float64())
}

func (r *Rand) positiveFraction() float64 { return float64(r.below(1<<53-1)+1) / (1 << 53) }

func (r *Rand) Shuffle(n int, swap func(i, j int)) {
	if n < 0 {
		panic("invalid argument to Shuffle")
	}
	for ; n > 1; n-- {
		swap(n-1, r.Intn(n))
	}
}

func (r *Rand) Perm(n int) []int {
	order := make([]int, n)
	for i := range order {
		j := r.Intn(i + 1)
		order[i] = order[j]
		order[j] = i
	}
	return order
}

func (r *Rand) Read(p []byte) (n int, err error) {
	for i := range p {
		p[i] = byte(r.below(256))
	}
	return len(p), nil
}

// Seed does nothing, as in Go 1.24 and later.
func Seed(seed int64) {}

func Int() int                           { return builtin.random(1<<63 - 1) }
func Int31() int32                       { return global().Int31() }
func Int63() int64                       { return int64(Int()) }
func Uint32() uint32                     { return global().Uint32() }
func Uint64() uint64                     { return bits() }
func Intn(n int) int                     { return global().Intn(n) }
func Int31n(n int32) int32               { return global().Int31n(n) }
func Int63n(n int64) int64               { return global().Int63n(n) }
func Float32() float32                   { return global().Float32() }
func Float64() float64                   { return global().Float64() }
func ExpFloat64() float64                { return global().ExpFloat64() }
func NormFloat64() float64               { return global().NormFloat64() }
func Shuffle(n int, swap func(i, j int)) { global().Shuffle(n, swap) }
func Perm(n int) []int                   { return global().Perm(n) }
func Read(p []byte) (n int, err error)   { return global().Read(p) }
