//! Numbers that a [`Value`] has no room for: fractions, and whole numbers beyond 64 bits.
//!
//! They are kept as their digits behind a mark, so that 1.5 is another value than the text "1.5".
use distlab_sim::Value;

/// Stands before the digits of a number. A text that begins with it and a digit would pass for one.
const MARK: char = '\0';

/// A number by its digits. Equal numbers become equal values, however they were written.
pub fn number(digits: &str) -> Value {
    let is_whole = digits.trim_start_matches(['-', '+']).bytes().all(|it| it.is_ascii_digit());
    match (digits.parse(), digits.parse()) {
        (Ok(it), _) => Value::Int(it),
        (_, Ok(it)) if !is_whole => float(it),
        _ => marked(digits.trim_start_matches('+')),
    }
}

/// A number in floating point; NaN is nothing, as in a column with gaps.
pub fn float(it: f64) -> Value {
    match it {
        _ if it.is_nan() => Value::Null,
        _ if it.fract() == 0.0 && it.abs() < 9.2e18 => Value::Int(it as i64),
        _ if it.fract() == 0.0 => marked(&format!("{it:.0}")),
        _ => marked(&format!("{it:?}")),
    }
}

/// A whole number.
pub fn whole(it: i128) -> Value {
    i64::try_from(it).map_or_else(|_| marked(&it.to_string()), Value::Int)
}

fn marked(digits: &str) -> Value {
    Value::from(&*format!("{MARK}{digits}"))
}

/// The digits of a number that is more than an [`i64`].
pub fn digits(value: &Value) -> Option<&str> {
    let Value::Text(text) = value else { return None };
    text.strip_prefix(MARK)
        .filter(|it| it.starts_with(|first: char| first.is_ascii_digit() || "-i".contains(first)))
}

/// A whole number of up to 128 bits.
pub fn as_whole(value: &Value) -> Option<i128> {
    match value {
        Value::Int(it) => Some(i128::from(*it)),
        other => digits(other)?.parse().ok(),
    }
}

/// A value in words: texts without quotes.
pub fn words(value: &Value) -> String {
    match value {
        Value::Text(text) => digits(value).unwrap_or(text).to_owned(),
        other => inner(other),
    }
}

/// The same where it stands among others.
fn inner(value: &Value) -> String {
    match (digits(value), value) {
        (Some(digits), _) => digits.to_owned(),
        (None, Value::List(items)) => format!("[{}]", items.iter().map(inner).collect::<Vec<_>>().join(", ")),
        (None, other) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_numbers_are_equal_and_no_texts() {
        for (one, other) in [("1.50", "1.5"), ("1e3", "1000"), ("1e20", "100000000000000000000"), ("+7", "7")]
        {
            assert_eq!(number(one), number(other), "{one}");
        }
        assert_eq!(float(2f64.powi(70)), whole(1 << 70));
        assert_ne!(number("1.5"), Value::from("1.5"));
        assert_eq!(number("3/2"), number("3/2"));
        assert_eq!(as_whole(&whole(-(1 << 70))), Some(-(1 << 70)));
        assert_eq!((as_whole(&number("1.5")), as_whole(&"7".into())), (None, None));
    }

    #[test]
    fn words_have_no_marks() {
        let list: Value = [number("1.5"), "a b".into(), whole(1 << 70)].into_iter().collect();
        assert_eq!(words(&list), r#"[1.5, "a b", 1180591620717411303424]"#);
        assert_eq!([number("-0.5"), "a b".into()].map(|it| words(&it)), ["-0.5", "a b"]);
    }
}
