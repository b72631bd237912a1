//! Converts floats to text, as `strconv.FormatFloat` does.

/// The exact decimal expansion of every `f64` has fewer digits than this. Rust limits a precision to 65,535.
const MAX_DIGITS: usize = 1_100;

/// Returns the text of a float of 32 or 64 `bits` in the notation `letter`, which is one of `beEfgGxX`.
/// Without a precision, it has the fewest digits that identify the value.
pub fn float_text(value: f64, bits: u8, letter: u8, precision: Option<usize>) -> String {
    if value.is_nan() {
        return "NaN".to_owned();
    }
    if value.is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let size = value.abs();
    let mut text = match (letter.to_ascii_lowercase(), precision) {
        (b'b', _) => {
            let (mantissa, exponent) = binary_parts(size, bits);
            format!("{mantissa}p{exponent:+}")
        }
        (b'x', _) => hexadecimal(size, bits, precision),
        (b'f', Some(decimals)) => {
            let exact = decimals.min(MAX_DIGITS);
            format!("{size:.exact$}{}", "0".repeat(decimals - exact))
        }
        (b'f', None) => Decimal::new(size, bits, None).positional(),
        (b'e', _) => Decimal::new(size, bits, precision.map(|it| it + 1)).scientific(),
        _ => general(size, bits, precision.map(|it| it.max(1))),
    };
    if letter.is_ascii_uppercase() {
        text.make_ascii_uppercase();
    }
    if value.is_sign_negative() {
        text.insert(0, '-');
    }
    text
}

/// The significant digits of a number, and the power of ten of the first.
struct Decimal {
    digits: String,
    exponent: i32,
}

impl Decimal {
    fn new(size: f64, bits: u8, count: Option<usize>) -> Self {
        let rounded = |count: usize| format!("{size:.*e}", count.min(MAX_DIGITS) - 1);
        let text = count.map_or_else(|| shortest(size, bits), rounded);
        let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
        let zeros = "0".repeat(count.unwrap_or(0).saturating_sub(MAX_DIGITS));
        Self { digits: digits.replace('.', "") + &zeros, exponent: exponent.parse().unwrap_or(0) }
    }

    fn scientific(&self) -> String {
        let (first, rest) = self.digits.split_at(1);
        format!("{first}{}{rest}e{:+03}", if rest.is_empty() { "" } else { "." }, self.exponent)
    }

    fn positional(&self) -> String {
        let Ok(exponent) = usize::try_from(self.exponent) else {
            return format!("0.{}{}", "0".repeat((-1 - self.exponent) as usize), self.digits);
        };
        match self.digits.split_at_checked(exponent + 1) {
            Some((whole, fraction)) if !fraction.is_empty() => format!("{whole}.{fraction}"),
            _ => format!("{:0<1$}", self.digits, exponent + 1),
        }
    }
}

/// Returns the shortest scientific notation that identifies the value.
fn shortest(size: f64, bits: u8) -> String {
    let text = if bits == 32 { format!("{:e}", size as f32) } else { format!("{size:e}") };
    // Of two candidates that are equally close, Rust takes the larger, and Go the even one.
    let decimals = text.find('e').unwrap_or(0).saturating_sub(2);
    let even = format!("{size:.decimals$e}");
    let identifies = if bits == 32 { even.parse() == Ok(size as f32) } else { even.parse() == Ok(size) };
    if identifies { even } else { text }
}

/// Returns the notation `%g`: scientific for large and small exponents, and without trailing zeros.
fn general(size: f64, bits: u8, count: Option<usize>) -> String {
    let mut decimal = Decimal::new(size, bits, count);
    decimal.digits.truncate(decimal.digits.trim_end_matches('0').len().max(1));
    let limit = count.map_or(6, |it| it.min(MAX_DIGITS) as i32);
    if (-4..limit).contains(&decimal.exponent) { decimal.positional() } else { decimal.scientific() }
}

/// Returns the integer mantissa and the power of two by which it is multiplied.
fn binary_parts(size: f64, bits: u8) -> (u64, i32) {
    let (raw, width, bias) =
        if bits == 32 { ((size as f32).to_bits().into(), 23, 127) } else { (size.to_bits(), 52, 1023) };
    let (exponent, fraction) = ((raw >> width) as i32, raw & ((1 << width) - 1));
    (fraction | u64::from(exponent > 0) << width, exponent.max(1) - bias - width)
}

/// Returns the notation `%x`, such as `0x1.8p+01`.
fn hexadecimal(size: f64, bits: u8, precision: Option<usize>) -> String {
    let (mut mantissa, mut exponent) = binary_parts(size, bits);
    if mantissa == 0 {
        exponent = 0;
    } else {
        // The leading one moves to bit 60, which leaves 15 hexadecimal digits below it.
        let shift = mantissa.leading_zeros() - 3;
        (mantissa, exponent) = (mantissa << shift, exponent + 60 - shift as i32);
    }
    if let Some(digits @ ..15) = precision {
        let unit = 1_u64 << (60 - 4 * digits);
        let is_odd = mantissa & unit != 0;
        mantissa = (mantissa + unit / 2 - u64::from(!is_odd)) & !(unit - 1);
        if mantissa >> 61 != 0 {
            (mantissa, exponent) = (mantissa >> 1, exponent + 1);
        }
    }
    let mut fraction = format!("{:015x}", mantissa & ((1 << 60) - 1)).trim_end_matches('0').to_owned();
    fraction += &"0".repeat(precision.unwrap_or(0).saturating_sub(fraction.len()));
    format!("0x{}{}{fraction}p{exponent:+03}", mantissa >> 60, if fraction.is_empty() { "" } else { "." })
}
