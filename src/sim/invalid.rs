//! The error type for invalid parameters.
use thiserror::Error;

/// A parameter whose value is not allowed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{parameter} is {value}; allowed: {allowed}")]
pub struct Invalid {
    /// The path of the parameter, such as `network.latency.sigma`.
    pub parameter: String,
    /// The rejected value.
    pub value: String,
    /// A description of the allowed values.
    pub allowed: &'static str,
}

impl Invalid {
    /// Creates an error that says that `parameter` is `value` but must be `allowed`.
    pub fn new(parameter: impl Into<String>, value: impl ToString, allowed: &'static str) -> Self {
        Self { parameter: parameter.into(), value: value.to_string(), allowed }
    }

    /// Fails unless a table of so many bytes, which is rebuilt from a file, fits into memory.
    #[doc(hidden)]
    pub fn unless_table_fits(bytes: usize) -> Result<(), Self> {
        let refusal = || Self::new("the size of a table in bytes", bytes, "one that fits into memory");
        distlab_data::room::fits(bytes).then_some(()).ok_or_else(refusal)
    }

    /// Prefixes the parameter's path with `outer`: `sigma` within `latency` becomes `latency.sigma`.
    pub fn within(mut self, outer: &str) -> Self {
        self.parameter = format!("{outer}.{}", self.parameter);
        self
    }
}
