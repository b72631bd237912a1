// The functions of math and math/bits that must agree with Go exactly, and the others to 9 digits.
package main

import (
	"fmt"
	"math"
	"math/bits"
)

func examples() {
	fmt.Println(math.E, math.Pi, math.Phi, math.Sqrt2, math.SqrtE, math.SqrtPi, math.SqrtPhi, math.Log2E, math.Log10E)
	fmt.Println(math.MaxFloat64, math.SmallestNonzeroFloat64, math.MaxFloat32, math.SmallestNonzeroFloat32)
	fmt.Println(math.MinInt, math.MaxInt32, uint64(math.MaxUint64), math.Float64bits(math.NaN()))
	fmt.Println(math.Pow(1.1, 10), math.Pow(2, -1074), math.Pow(10, 308), math.Log10(1000), math.Log2(8))
	fmt.Println(math.Exp(1) == math.E, math.Nextafter(math.Copysign(0, -1), 0))
}

func number() float64 {
	special := []float64{0, math.Copysign(0, -1), 1, -1, 0.5, -0.5, 2.5, math.Inf(1), math.Inf(-1), math.NaN()}
	return []float64{special[below(len(special))], float64(below(41) - 20), float64(below(20001)-10000) / 1000}[below(3)]
}

func round() {
	x, y, n := number(), number(), below(700)-350
	record("rounding", x, math.Floor(x), math.Ceil(x), math.Trunc(x), math.Round(x), math.RoundToEven(x), fmt.Sprint(math.Modf(x)))
	record("signs", x, y, math.Abs(x), math.Copysign(x, float64(n)), math.IsInf(x, n%2), math.IsNaN(x), math.Max(x, y), math.Min(x, y), math.Dim(x, y))
	record("arithmetic", x, y, math.Sqrt(x), math.Mod(x, y), math.Remainder(x, y), math.FMA(x, y, 0.1), math.Nextafter(x, y))
	record("exponents", x, y, n, fmt.Sprint(math.Frexp(x)), math.Ldexp(x, 3*n), math.Pow10(n), math.Pow(x, math.Trunc(y)))
	record("float32", math.Float32bits(float32(n)/7), math.Float32frombits(uint32(random())))
	for _, f := range []func(float64) float64{
		math.Cbrt, math.Exp, math.Exp2, math.Expm1, math.Log, math.Log2, math.Log10, math.Log1p, math.Sin, math.Cos, math.Tan,
		math.Asin, math.Acos, math.Atan, math.Sinh, math.Cosh, math.Tanh, math.Asinh, math.Acosh, math.Atanh, math.Erf, math.Erfc, math.Gamma,
	} {
		record("approximations", x, fmt.Sprintf("%.9g", f(x)))
	}
	record("approximations", x, y, fmt.Sprintf("%.9g %.9g %.9g", math.Pow(x, y), math.Atan2(x, y), math.Hypot(x, y)))
	u, v := random()>>below(65)<<below(9), random()
	record("bits64", bits.Len(uint(u)), bits.OnesCount(uint(u)), bits.LeadingZeros64(u), bits.TrailingZeros64(u), bits.RotateLeft64(u, n), bits.Reverse64(u), bits.ReverseBytes64(u))
	record("bits32", bits.LeadingZeros32(uint32(u)), bits.TrailingZeros16(uint16(u)), bits.RotateLeft8(uint8(u), n), bits.Reverse16(uint16(u)), bits.ReverseBytes32(uint32(u)))
	record("carries", fmt.Sprint(bits.Mul64(u, v)), fmt.Sprint(bits.Add64(u, v, v&1)), fmt.Sprint(bits.Sub64(u, v, u&1)))
}

const rounds = 40

var (
	seed    uint64 = 1
	names   []string
	digests = map[string]uint32{}
)

func random() uint64 {
	seed = seed*6364136223846793005 + 1442695040888963407
	return seed ^ seed>>29
}

func below(n int) int { return int(random()>>33) % n }

// record adds results to the digest of a group. Print the line to find the input at which a digest goes wrong.
func record(name string, results ...any) {
	line := fmt.Sprintf("%v", results)
	digest, known := digests[name]
	if !known {
		names = append(names, name)
	}
	for i := range len(line) {
		digest = digest*31 + uint32(line[i])
	}
	digests[name] = digest
}

func main() {
	examples()
	for range rounds {
		round()
	}
	for _, name := range names {
		fmt.Println(name, digests[name])
	}
}
