//! The native functions of the package `math`. They use `libm`, which gives the same bits on every platform.
use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::Registers;
use crate::runtime::word::Word;

/// The bits of Go's `math.NaN()`. Processors differ in the NaN that an invalid operation produces.
const NAN: Word = 0x7FF8_0000_0000_0001;

/// A native function of the package `math`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Float64bits,
    Float64frombits,
    Float32bits,
    Float32frombits,
    Frexp,
    Ldexp,
    #[serde(rename = "FMA")]
    Fma,
    PowerOfTen,
    Pow,
    Floor,
    Ceil,
    Trunc,
    Round,
    RoundToEven,
    Sqrt,
    Cbrt,
    Exp,
    Exp2,
    Expm1,
    Log,
    Log1p,
    Sin,
    Cos,
    Tan,
    Asin,
    Acos,
    Atan,
    Sinh,
    Cosh,
    Tanh,
    Asinh,
    Acosh,
    Atanh,
    Erf,
    Erfc,
    Gamma,
    Mod,
    Remainder,
    Nextafter,
    Atan2,
}

impl Op {
    pub(super) fn execute(self, regs: &mut Registers) -> Flow {
        // The second register is the result of a function with one parameter, and then `y` is unused.
        let (x, y) = (float(regs[0]), float(regs[1]));
        match self {
            Self::Float64bits | Self::Float64frombits => regs[1] = regs[0],
            Self::Float32bits => regs[1] = (x as f32).to_bits().into(),
            Self::Float32frombits => regs[1] = f64::from(f32::from_bits(regs[0] as u32)).to_bits() as Word,
            Self::Frexp => {
                let (fraction, exponent) = libm::frexp(x);
                (regs[1], regs[2]) = (word(fraction), exponent.into());
            }
            Self::Ldexp => regs[2] = word(libm::ldexp(x, regs[1].clamp(-4096, 4096) as i32)),
            Self::Fma => regs[3] = word(libm::fma(x, y, float(regs[2]))),
            Self::PowerOfTen => regs[1] = word(format!("1e{}", regs[0]).parse().expect("a valid number")),
            Self::Pow => regs[2] = word(pow(x, y)),
            Self::Floor => regs[1] = word(libm::floor(x)),
            Self::Ceil => regs[1] = word(libm::ceil(x)),
            Self::Trunc => regs[1] = word(libm::trunc(x)),
            Self::Round => regs[1] = word(libm::round(x)),
            Self::RoundToEven => regs[1] = word(libm::rint(x)),
            Self::Sqrt => regs[1] = word(libm::sqrt(x)),
            Self::Cbrt => regs[1] = word(libm::cbrt(x)),
            // `libm` is off by one in the last place here, and programs compare this result with `math.E`.
            Self::Exp if x == 1.0 => regs[1] = word(std::f64::consts::E),
            Self::Exp => regs[1] = word(libm::exp(x)),
            Self::Exp2 => regs[1] = word(libm::exp2(x)),
            Self::Expm1 => regs[1] = word(libm::expm1(x)),
            Self::Log => regs[1] = word(libm::log(x)),
            Self::Log1p => regs[1] = word(libm::log1p(x)),
            Self::Sin => regs[1] = word(libm::sin(x)),
            Self::Cos => regs[1] = word(libm::cos(x)),
            Self::Tan => regs[1] = word(libm::tan(x)),
            Self::Asin => regs[1] = word(libm::asin(x)),
            Self::Acos => regs[1] = word(libm::acos(x)),
            Self::Atan => regs[1] = word(libm::atan(x)),
            Self::Sinh => regs[1] = word(libm::sinh(x)),
            Self::Cosh => regs[1] = word(libm::cosh(x)),
            Self::Tanh => regs[1] = word(libm::tanh(x)),
            Self::Asinh => regs[1] = word(libm::asinh(x)),
            Self::Acosh => regs[1] = word(libm::acosh(x)),
            Self::Atanh => regs[1] = word(libm::atanh(x)),
            Self::Erf => regs[1] = word(libm::erf(x)),
            Self::Erfc => regs[1] = word(libm::erfc(x)),
            Self::Gamma => regs[1] = word(libm::tgamma(x)),
            Self::Mod => regs[2] = word(libm::fmod(x, y)),
            Self::Remainder => regs[2] = word(libm::remainder(x, y)),
            Self::Nextafter => regs[2] = word(if x == y { x } else { libm::nextafter(x, y) }),
            Self::Atan2 => regs[2] = word(libm::atan2(x, y)),
        }
        Flow::Next
    }
}

const fn float(word: Word) -> f64 {
    f64::from_bits(word as u64)
}

const fn word(float: f64) -> Word {
    if float.is_nan() { NAN } else { float.to_bits() as Word }
}

/// Returns `x` to the power `y`. Go computes the integer part of the power by repeated squaring, which rounds
/// several times. This rounds in the same way, so that `Pow(1.1, 10)` prints the same digits.
fn pow(x: f64, y: f64) -> f64 {
    let accurate = libm::pow(x, y);
    if y.abs() == 0.5 && x > 0.0 {
        return if y > 0.0 { libm::sqrt(x) } else { 1.0 / libm::sqrt(x) };
    }
    let whole = libm::ceil(y.abs() - 0.5);
    let fraction = y.abs() - whole;
    let mut power = if fraction == 0.0 { 1.0 } else { libm::exp(fraction * libm::log(x)) };
    let (mut square, mut exponent) = (x, whole as u32);
    while exponent > 0 {
        if exponent % 2 == 1 {
            power *= square;
        }
        (square, exponent) = (square * square, exponent / 2);
    }
    if !power.is_normal() || !accurate.is_normal() || whole > f64::from(u32::MAX) {
        return accurate;
    }
    if y < 0.0 { 1.0 / power } else { power }
}
