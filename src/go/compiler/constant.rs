//! Constants, with the exact arithmetic that the Go specification requires.
use std::cmp::Ordering;
use std::sync::Arc;

use num_bigint::BigInt;
use num_traits::{ToPrimitive, Zero};

use super::types::Form;

/// An exact number. The type of the constant tells whether it is an integer.
pub(crate) type Number = num_rational::BigRational;

/// Maximum size of an untyped integer constant in bits, as in Go's compiler.
const MAX_INTEGER_BITS: u64 = 512;
/// Maximum size in bits of the numerator and of the denominator of an untyped floating-point constant.
const MAX_FRACTION_BITS: u64 = 8_192;
/// Maximum length of a string constant in bytes.
const MAX_TEXT_BYTES: usize = 1 << 20;

/// A value that is known at compile time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Constant {
    Number(Number),
    Text(Arc<[u8]>),
    Bool(bool),
    Nil,
}

/// The reason why a constant is not a value of a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Misfit {
    Overflows,
    Truncated,
    OtherKind,
}

impl Constant {
    pub(crate) fn int(value: impl Into<BigInt>) -> Self {
        Self::Number(value.into().into())
    }

    pub(crate) fn text(value: &str) -> Self {
        Self::Text(value.as_bytes().into())
    }

    /// Returns the value if it is an integer, clamped to the range of `i128`.
    pub(crate) fn as_int(&self) -> Option<i128> {
        let Self::Number(it) = self else { return None };
        let clamped = if *it < Number::zero() { i128::MIN } else { i128::MAX };
        it.is_integer().then(|| it.numer().to_i128().unwrap_or(clamped))
    }

    /// Returns the constant as a value of a type with this structure. Floating-point values are rounded.
    pub(crate) fn fit(&self, form: &Form) -> Result<Self, Misfit> {
        match (self, form) {
            (Self::Number(_), Form::Int { bytes, signed }) => {
                let bits = u32::from(*bytes) * 8;
                let range = if *signed { -(1 << (bits - 1))..1 << (bits - 1) } else { 0..1 << bits };
                let value = self.as_int().ok_or(Misfit::Truncated)?;
                if range.contains(&value) { Ok(self.clone()) } else { Err(Misfit::Overflows) }
            }
            (Self::Number(it), Form::Float { bytes }) => {
                let rounded = if *bytes == 4 { f64::from(to_float(it) as f32) } else { to_float(it) };
                Number::from_float(rounded).map(Self::Number).ok_or(Misfit::Overflows)
            }
            (Self::Text(_), Form::Text) | (Self::Bool(_), Form::Bool) => Ok(self.clone()),
            _ => Err(Misfit::OtherKind),
        }
    }

    /// Returns `true` if the constant exceeds the limits on untyped constants.
    pub(crate) fn is_too_large(&self, integer: bool) -> bool {
        match self {
            Self::Number(it) if integer => it.numer().bits() > MAX_INTEGER_BITS,
            Self::Number(it) => it.numer().bits().max(it.denom().bits()) > MAX_FRACTION_BITS,
            Self::Text(it) => it.len() > MAX_TEXT_BYTES,
            Self::Bool(_) | Self::Nil => false,
        }
    }

    /// Applies a binary operator. Returns `None` if it is not defined on the operands, or divides by zero.
    pub(crate) fn binary(&self, operator: &str, other: &Self, integer: bool) -> Option<Self> {
        use Constant::{Bool, Number, Text};
        if let Some(test) = comparison(operator) {
            let ordered = matches!((self, other), (Number(_), Number(_)) | (Text(_), Text(_)));
            let equatable = matches!((self, other, operator), (Bool(_), Bool(_), "==" | "!="));
            return (ordered || equatable).then(|| Bool(test(self.cmp(other))));
        }
        match (self, other) {
            (Text(a), Text(b)) if operator == "+" => Some(Text([&**a, &**b].concat().into())),
            (Number(_), Number(b)) if matches!(operator, "/" | "%") && b.is_zero() => None,
            (Number(a), Number(b)) if integer => on_integers(operator, a.numer(), b.numer()).map(Self::int),
            (Number(a), Number(b)) => Some(Number(match operator {
                "+" => a + b,
                "-" => a - b,
                "*" => a * b,
                "/" => a / b,
                _ => return None,
            })),
            _ => None,
        }
    }
}

/// Returns the test that a comparison operator applies to the order of its operands.
pub(crate) fn comparison(operator: &str) -> Option<fn(Ordering) -> bool> {
    Some(match operator {
        "==" => Ordering::is_eq,
        "!=" => Ordering::is_ne,
        "<" => Ordering::is_lt,
        "<=" => Ordering::is_le,
        ">" => Ordering::is_gt,
        ">=" => Ordering::is_ge,
        _ => return None,
    })
}

fn on_integers(operator: &str, a: &BigInt, b: &BigInt) -> Option<BigInt> {
    // A longer shift overflows or leaves only the sign, like this one.
    let count = || b.to_u32().unwrap_or(u32::MAX).min(MAX_FRACTION_BITS as u32);
    Some(match operator {
        "+" => a + b,
        "-" => a - b,
        "*" => a * b,
        "/" => a / b,
        "%" => a % b,
        "&" => a & b,
        "|" => a | b,
        "^" => a ^ b,
        "&^" => a & &!b,
        "<<" => a << count(),
        ">>" => a >> count(),
        _ => return None,
    })
}

/// Returns the nearest `float64`, or an infinity.
pub(crate) fn to_float(it: &Number) -> f64 {
    it.to_f64().unwrap_or(f64::INFINITY)
}

pub(crate) fn show_number(it: &Number) -> String {
    if it.is_integer() && it.numer().bits() < 256 {
        it.numer().to_string()
    } else {
        format!("{:?}", to_float(it))
    }
}
