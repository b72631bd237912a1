//! Serialization and deserialization errors.
use std::fmt::{self, Display};

/// An error while serializing or deserializing a value.
///
/// It is boxed to keep `Result`s small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(Box<Problem>);

/// The kind of an [`Error`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The value has the wrong type. Holds a description of the expected type.
    Type(String),
    /// The value is not allowed. Holds a description of the expected values and, if known, the value found.
    Value(String, Option<String>),
    /// Any other error, with its message.
    Words(String),
}

impl Error {
    /// Creates an error with a custom message.
    pub fn new(problem: impl Display) -> Self {
        Self(Box::new(Problem::Words(problem.to_string())))
    }

    /// Creates an error for a value of the wrong type. `allowed` describes the expected type.
    pub fn wrong_type(allowed: impl Display) -> Self {
        Self(Box::new(Problem::Type(allowed.to_string())))
    }

    /// Creates an error for an invalid value. `allowed` describes the expected values.
    pub fn wrong_value(allowed: impl Display) -> Self {
        Self(Box::new(Problem::Value(allowed.to_string(), None)))
    }

    pub(super) fn damaged() -> Self {
        Self::new("the data is damaged or cut short")
    }

    /// Returns the kind and details of the error.
    pub fn into_problem(self) -> Problem {
        *self.0
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.0 {
            Problem::Type(allowed) | Problem::Value(allowed, None) => write!(f, "expected {allowed}"),
            Problem::Value(allowed, Some(found)) => write!(f, "expected {allowed}, not '{found}'"),
            Problem::Words(problem) => f.write_str(problem),
        }
    }
}

impl std::error::Error for Error {}

impl serde::ser::Error for Error {
    fn custom<T: Display>(problem: T) -> Self {
        Self::new(problem)
    }
}

impl serde::de::Error for Error {
    fn custom<T: Display>(problem: T) -> Self {
        Self::new(problem)
    }
    fn invalid_type(_: serde::de::Unexpected<'_>, expected: &dyn serde::de::Expected) -> Self {
        Self::wrong_type(expected)
    }
    fn invalid_value(_: serde::de::Unexpected<'_>, expected: &dyn serde::de::Expected) -> Self {
        Self::wrong_value(expected)
    }
    fn invalid_length(_: usize, expected: &dyn serde::de::Expected) -> Self {
        Self::wrong_value(expected)
    }
    fn unknown_variant(found: &str, expected: &'static [&'static str]) -> Self {
        Self(Box::new(Problem::Value(one_of("", expected), Some(found.to_owned()))))
    }
    fn unknown_field(found: &str, expected: &'static [&'static str]) -> Self {
        Self(Box::new(Problem::Value(one_of("only the fields ", expected), Some(found.to_owned()))))
    }
    fn missing_field(field: &'static str) -> Self {
        Self::wrong_value(format_args!("the field '{field}' as well"))
    }
    fn duplicate_field(field: &'static str) -> Self {
        Self::new(format_args!("the field '{field}' is given twice"))
    }
}

/// Formats `names` as `'a', 'b' or 'c'`, preceded by `prefix`.
pub fn one_of(prefix: &str, names: &[&str]) -> String {
    let quoted: Vec<_> = names.iter().map(|it| format!("'{it}'")).collect();
    match quoted.split_last() {
        None => "nothing".into(),
        Some((only, [])) => format!("{prefix}{only}"),
        Some((last, others)) => format!("{prefix}{} or {last}", others.join(", ")),
    }
}
