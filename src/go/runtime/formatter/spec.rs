//! A formatting verb with its flags, and the text that it gives to numbers and strings.
use super::float::float_text;
use super::quote::{can_backquote, is_print, quoted, runes};
use crate::runtime::program::Verb;

/// A verb with its flags, width and precision, such as `%-8.3f`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    pub letter: char,
    pub plus: bool,
    pub sharp: bool,
    pub left: bool,
    pub zeros: bool,
    pub space: bool,
    /// `%+v`, which prints the names of fields. `plus` is then `false`.
    pub field_names: bool,
    /// `%#v`, which prints Go syntax. `sharp` is then `false`.
    pub go_syntax: bool,
    pub width: Option<usize>,
    pub precision: Option<usize>,
}

impl From<Verb> for Spec {
    fn from(verb: Verb) -> Self {
        let Verb { letter, plus, sharp, left, zeros, width, precision } = verb;
        let (width, precision) = (Some(width.into()), precision.map(usize::from));
        Self { plus, sharp, left, zeros, width, precision, ..Self::default() }.with_letter(letter)
    }
}

impl Spec {
    /// Returns `%v`.
    pub fn plain() -> Self {
        Self::default().with_letter('v')
    }

    /// Sets the verb, which decides what the flags `+` and `#` mean.
    pub const fn with_letter(self, letter: char) -> Self {
        if !matches!(letter, 'v' | 'w') {
            return Self { letter, ..self };
        }
        Self { letter, field_names: self.plus, go_syntax: self.sharp, plus: false, sharp: false, ..self }
    }

    /// Sets a flag. Returns `false` if the byte is not one.
    pub const fn set_flag(&mut self, flag: u8) -> bool {
        match flag {
            b'+' => self.plus = true,
            b'-' => self.left = true,
            b'#' => self.sharp = true,
            b'0' => self.zeros = true,
            b' ' => self.space = true,
            _ => return false,
        }
        true
    }

    /// Returns the flags as a format spells them.
    pub fn flags(self) -> String {
        let set =
            [self.plus || self.field_names, self.left, self.sharp || self.go_syntax, self.zeros, self.space];
        "+-#0 ".chars().zip(set).filter(|it| it.1).map(|it| it.0).collect()
    }

    /// Appends `text`, padded to the width.
    pub fn pad(self, out: &mut Vec<u8>, text: &[u8]) {
        let missing = self.width.map_or(0, |width| width - runes(text).take(width).count());
        if !self.left {
            out.resize(out.len() + missing, if self.zeros { b'0' } else { b' ' });
        }
        out.extend_from_slice(text);
        if self.left {
            out.resize(out.len() + missing, b' ');
        }
    }

    fn pad_with_spaces(self, out: &mut Vec<u8>, text: &str) {
        Self { zeros: false, ..self }.pad(out, text.as_bytes());
    }

    const fn sign(self, negative: bool) -> &'static str {
        match (negative, self.plus, self.space) {
            (true, ..) => "-",
            (_, true, _) => "+",
            (.., true) => " ",
            _ => "",
        }
    }

    /// Returns the length to which the digits after `sign` are extended with zeros.
    fn zero_filled(self, sign: &str) -> usize {
        self.width.filter(|_| self.zeros && !self.left).unwrap_or(0).saturating_sub(sign.len())
    }

    // --- integers -------------------------------------------------------------------------------------

    /// Appends an integer. Returns `false` if the verb does not apply to integers.
    pub fn integer(self, out: &mut Vec<u8>, value: i128, unsigned: bool) -> bool {
        let rune = u32::try_from(value).ok().and_then(char::from_u32);
        let mut buffer = [0; 4];
        let encoded = rune.unwrap_or(char::REPLACEMENT_CHARACTER).encode_utf8(&mut buffer).as_bytes();
        match self.letter {
            'v' if self.go_syntax && unsigned => Self { letter: 'x', sharp: true, ..self }.digits(out, value),
            'v' | 'd' | 'b' | 'o' | 'O' | 'x' | 'X' => self.digits(out, value),
            'c' => self.pad(out, encoded),
            'q' => self.pad(out, quoted(encoded, '\'', self.plus).as_bytes()),
            'U' => {
                let digits = zero_extended(&format!("{:04X}", value as u64), self.precision.unwrap_or(0));
                let shown = rune.filter(|it| self.sharp && is_print(*it)).map(|it| format!(" '{it}'"));
                self.pad_with_spaces(out, &format!("U+{digits}{}", shown.unwrap_or_default()));
            }
            _ => return false,
        }
        true
    }

    fn digits(self, out: &mut Vec<u8>, value: i128) {
        if value == 0 && self.precision == Some(0) {
            return self.pad_with_spaces(out, "");
        }
        let (sign, size) = (self.sign(value < 0), value.unsigned_abs() as u64);
        let (digits, prefix) = match self.letter {
            'b' => (format!("{size:b}"), "0b"),
            'o' | 'O' => (format!("{size:o}"), "0"),
            'x' => (format!("{size:x}"), "0x"),
            'X' => (format!("{size:X}"), "0X"),
            _ => (size.to_string(), ""),
        };
        let digits = zero_extended(&digits, self.precision.unwrap_or_else(|| self.zero_filled(sign)));
        let has_prefix = self.sharp && !(prefix == "0" && digits.starts_with('0'));
        let octal = if self.letter == 'O' { "0o" } else { "" };
        self.pad_with_spaces(out, &[sign, octal, if has_prefix { prefix } else { "" }, &digits].concat());
    }

    // --- floats ---------------------------------------------------------------------------------------

    /// Appends a float of 32 or 64 `bits`. Returns `false` if the verb does not apply to floats.
    pub fn float(self, out: &mut Vec<u8>, value: f64, bits: u8) -> bool {
        let (letter, precision) = match self.letter {
            'v' => (b'g', self.precision),
            'b' | 'g' | 'G' | 'x' | 'X' => (self.letter as u8, self.precision),
            'e' | 'E' => (self.letter as u8, self.precision.or(Some(6))),
            'f' | 'F' => (b'f', self.precision.or(Some(6))),
            _ => return false,
        };
        let text = float_text(value, bits, letter, precision);
        let (mut sign, mut digits) = (self.sign(text.starts_with('-')), text.trim_start_matches(['+', '-']));
        let alternate;
        if !value.is_finite() {
            sign = if sign.is_empty() && value.is_infinite() { "+" } else { sign };
            self.pad_with_spaces(out, &[sign, digits].concat());
            return true;
        }
        if self.sharp && letter != b'b' {
            let significant = if b"gGx".contains(&letter) { precision.unwrap_or(6) } else { 0 };
            alternate = with_point(digits, significant);
            digits = &alternate;
        }
        self.pad_with_spaces(out, &[sign, &zero_extended(digits, self.zero_filled(sign))].concat());
        true
    }

    // --- strings --------------------------------------------------------------------------------------

    /// Appends a string. Returns `false` if the verb does not apply to strings.
    pub fn string(self, out: &mut Vec<u8>, text: &[u8]) -> bool {
        match self.letter {
            'v' if self.go_syntax => self.quote(out, text),
            'v' | 's' => self.pad(out, self.truncated(text)),
            'q' => self.quote(out, text),
            'x' | 'X' => self.hexadecimal(out, text),
            _ => return false,
        }
        true
    }

    /// Returns as many runes as the precision allows.
    pub fn truncated(self, text: &[u8]) -> &[u8] {
        self.precision.and_then(|most| runes(text).nth(most)).map_or(text, |(end, _)| &text[..end])
    }

    fn quote(self, out: &mut Vec<u8>, text: &[u8]) {
        let text = self.truncated(text);
        if self.sharp && can_backquote(text) {
            self.pad(out, &[b"`", text, b"`"].concat());
        } else {
            self.pad(out, quoted(text, '"', self.plus).as_bytes());
        }
    }

    fn hexadecimal(self, out: &mut Vec<u8>, text: &[u8]) {
        let digits = if self.letter == 'x' { b"0123456789abcdef" } else { b"0123456789ABCDEF" };
        let mut all = Vec::new();
        for (at, byte) in text.iter().take(self.precision.unwrap_or(usize::MAX)).enumerate() {
            if self.space && at > 0 {
                all.push(b' ');
            }
            if self.sharp && (self.space || at == 0) {
                all.extend([b'0', self.letter as u8]);
            }
            all.extend([byte >> 4, byte & 15].map(|it| digits[usize::from(it)]));
        }
        self.pad(out, &all);
    }
}

fn zero_extended(digits: &str, length: usize) -> String {
    "0".repeat(length.saturating_sub(digits.len())) + digits
}

/// Applies the flag `#` to an unsigned float: it has a decimal point, and at least `significant` digits.
fn with_point(text: &str, significant: usize) -> String {
    let marks = if text.contains(['x', 'X']) { ['p', 'P'] } else { ['e', 'E'] };
    let (mantissa, exponent) = text.split_at(text.find(marks).unwrap_or(text.len()));
    let present = mantissa.trim_start_matches(['0', '.']).bytes().filter(|it| *it != b'.').count();
    let zeros = "0".repeat(significant.saturating_sub(present + usize::from(mantissa == "0")));
    [mantissa, if mantissa.contains('.') { "" } else { "." }, &zeros, exponent].concat()
}
