//! Numbers that a [`Value`] cannot represent directly: fractions, and integers beyond 64 bits.
//!
//! They are stored as text with a marker before the digits, so that the number 1.5 differs from the string
//! "1.5".
use distlab_sim::Value;

/// The prefix that marks text as a number. A string that starts with it and a digit would be mistaken for a
/// number.
const MARK: char = '\0';

/// Parses a number. Equal numbers give equal values, regardless of their notation.
pub fn number(digits: &str) -> Value {
    let is_whole = digits.trim_start_matches(['-', '+']).bytes().all(|it| it.is_ascii_digit());
    match (digits.parse(), digits.parse()) {
        (Ok(it), _) => Value::Int(it),
        (_, Ok(it)) if !is_whole => float(it),
        _ => marked(digits.trim_start_matches('+')),
    }
}

/// Converts a floating-point number. NaN becomes null, as it marks a missing entry in a column.
pub fn float(it: f64) -> Value {
    match it {
        _ if it.is_nan() => Value::Null,
        _ if it.fract() == 0.0 && it.abs() < 9.2e18 => Value::Int(it as i64),
        _ if it.fract() == 0.0 => marked(&format!("{it:.0}")),
        _ => marked(&format!("{it:?}")),
    }
}

/// Converts an integer of up to 128 bits.
pub fn integer(it: i128) -> Value {
    i64::try_from(it).map_or_else(|_| marked(&it.to_string()), Value::Int)
}

fn marked(digits: &str) -> Value {
    Value::from(&*format!("{MARK}{digits}"))
}

/// Returns the digits of a marked number (one that is not an [`i64`]), or `None` for any other value.
pub fn digits(value: &Value) -> Option<&str> {
    let Value::Text(text) = value else { return None };
    text.strip_prefix(MARK)
        .filter(|it| it.starts_with(|first: char| first.is_ascii_digit() || "-i".contains(first)))
}

/// The prefix that marks text as the description of an object that is no string, such as a byte string.
const OBJECT_MARK: &str = "\0=";

/// Converts an object of which only a description is known. Objects with equal descriptions are equal.
pub fn object(description: &str) -> Value {
    Value::from(&*format!("{OBJECT_MARK}{description}"))
}

/// Returns the description of a marked object, or `None` for any other value.
pub fn description(value: &Value) -> Option<&str> {
    let Value::Text(text) = value else { return None };
    text.strip_prefix(OBJECT_MARK)
}

/// Returns `true` for a marked number or object.
pub(crate) fn is_marked(value: &Value) -> bool {
    digits(value).or(description(value)).is_some()
}

/// Returns the value as an integer, if it is one that fits into 128 bits.
pub fn as_integer(value: &Value) -> Option<i128> {
    match value {
        Value::Int(it) => Some(i128::from(*it)),
        other => digits(other)?.parse().ok(),
    }
}

/// Formats a value for messages. A top-level string has no quotes, unless it would look like another type.
pub fn format(value: &Value) -> String {
    if let Some(text) = description(value) {
        return format(&text.into());
    }
    match value {
        Value::Text(text) if !resembles_other_type(text) => digits(value).unwrap_or(text).to_owned(),
        other => format_nested(other),
    }
}

fn resembles_other_type(text: &str) -> bool {
    let text = text.trim();
    let is_number = text.contains(|it: char| it.is_ascii_digit()) && text.parse::<f64>().is_ok();
    is_number || text.starts_with('[') || matches!(text, "true" | "false" | "null" | "nil")
}

/// Formats a value inside a list, where strings have quotes.
pub(crate) fn format_nested(value: &Value) -> String {
    if let Some(text) = description(value) {
        return format_nested(&text.into());
    }
    match (digits(value), value) {
        (Some(digits), _) => digits.to_owned(),
        (None, Value::List(items)) => {
            format!("[{}]", items.iter().map(format_nested).collect::<Vec<_>>().join(", "))
        }
        (None, other) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_numbers_give_equal_values_that_differ_from_strings() {
        for (one, other) in [("1.50", "1.5"), ("1e3", "1000"), ("1e20", "100000000000000000000"), ("+7", "7")]
        {
            assert_eq!(number(one), number(other), "{one}");
        }
        assert_eq!(float(2f64.powi(70)), integer(1 << 70));
        assert_ne!(number("1.5"), Value::from("1.5"));
        assert_eq!(number("3/2"), number("3/2"));
        assert_eq!(as_integer(&integer(-(1 << 70))), Some(-(1 << 70)));
        assert_eq!((as_integer(&number("1.5")), as_integer(&"7".into())), (None, None));
    }

    #[test]
    fn formatted_numbers_have_no_marker() {
        let list: Value = [number("1.5"), "a b".into(), integer(1 << 70)].into_iter().collect();
        assert_eq!(format(&list), r#"[1.5, "a b", 1180591620717411303424]"#);
        assert_eq!([number("-0.5"), "a b".into()].map(|it| format(&it)), ["-0.5", "a b"]);
    }
}
