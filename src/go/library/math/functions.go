// The mathematical functions. All give the same result on every platform.

package math

// These are exact or correctly rounded, and so agree with Go.

func Float64bits(f float64) uint64
func Float64frombits(b uint64) float64
func Float32bits(f float32) uint32
func Float32frombits(b uint32) float32
func Floor(x float64) float64
func Ceil(x float64) float64
func Trunc(x float64) float64
func Round(x float64) float64
func RoundToEven(x float64) float64
func Sqrt(x float64) float64
func Mod(x, y float64) float64
func Remainder(x, y float64) float64
func Nextafter(x, y float64) (r float64)
func FMA(x, y, z float64) float64
func Frexp(f float64) (frac float64, exp int)
func Ldexp(frac float64, exp int) float64

// These are approximations. Their last digits may differ from Go's, which depend on the processor.

func Cbrt(x float64) float64
func Exp(x float64) float64
func Exp2(x float64) float64
func Expm1(x float64) float64
func Log(x float64) float64
func Log1p(x float64) float64
func Sin(x float64) float64
func Cos(x float64) float64
func Tan(x float64) float64
func Asin(x float64) float64
func Acos(x float64) float64
func Atan(x float64) float64
func Atan2(y, x float64) float64
func Sinh(x float64) float64
func Cosh(x float64) float64
func Tanh(x float64) float64
func Asinh(x float64) float64
func Acosh(x float64) float64
func Atanh(x float64) float64
func Erf(x float64) float64
func Erfc(x float64) float64
func Gamma(x float64) float64
func Pow(x, y float64) float64

func Abs(x float64) float64               { return Float64frombits(Float64bits(x) &^ (1 << 63)) }
func NaN() float64                        { return Float64frombits(0x7FF8000000000001) }
func IsNaN(f float64) (is bool)           { return f != f }
func Signbit(x float64) bool              { return Float64bits(x)>>63 == 1 }
func Sincos(x float64) (sin, cos float64) { return Sin(x), Cos(x) }
func Dim(x, y float64) float64            { return max(x-y, 0) }
func Log10(x float64) float64             { return Log(x) * Log10E }
func Inf(sign int) float64                { return Copysign(Float64frombits(0x7FF<<52), float64(sign)) }

func Copysign(f, sign float64) float64 {
	if Signbit(sign) {
		return -Abs(f)
	}
	return Abs(f)
}

func IsInf(f float64, sign int) bool {
	return Abs(f) > MaxFloat64 && (sign == 0 || (sign > 0) == (f > 0))
}

func Max(x, y float64) float64 {
	if x > MaxFloat64 || y > MaxFloat64 {
		return Inf(1) // even if the other is NaN
	}
	return max(x, y)
}

func Min(x, y float64) float64 { return -Max(-x, -y) }

func Modf(f float64) (integer float64, fractional float64) {
	return Trunc(f), Copysign(f-Trunc(f), f)
}

func Log2(x float64) float64 {
	fraction, exponent := Frexp(x)
	if fraction == 0.5 {
		return float64(exponent) - 1
	}
	return Log(fraction)*Log2E + float64(exponent)
}

func Hypot(p, q float64) float64 {
	long, short := Max(Abs(p), Abs(q)), Min(Abs(p), Abs(q))
	if long == 0 || long > MaxFloat64 {
		return long
	}
	ratio := short / long
	return long * Sqrt(1+ratio*ratio)
}

func Pow10(n int) float64 {
	// Go rounds twice: it multiplies or divides two correctly rounded powers.
	if n < 0 {
		return powerOfTen(n-n%32) / powerOfTen(-(n % 32))
	}
	return powerOfTen(n-n%32) * powerOfTen(n%32)
}

// powerOfTen returns the number that is nearest to 10**n.
func powerOfTen(n int) float64
