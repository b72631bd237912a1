//! Errors from reading a trace, with their location.
use std::fmt;
use std::io;

use distlab_sim::Invalid;
use thiserror::Error;

/// A location in a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Location {
    /// A line number, starting at 1.
    Line(u64),
    /// A record number, starting at 1.
    Record(u64),
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Line(line) => write!(f, "line {line}"),
            Self::Record(record) => write!(f, "record {record}"),
        }
    }
}

/// An error from reading a trace.
#[derive(Debug, Error)]
pub enum TraceError {
    /// A line or record cannot be parsed.
    #[error("{place}: expected {allowed}, got {found:?}")]
    Malformed {
        /// The location of the line or record.
        place: Location,
        /// The offending text, truncated if it is long.
        found: String,
        /// A description of what was expected.
        allowed: &'static str,
    },
    /// The input ends in the middle of a record.
    #[error("the trace ends in the middle, after {place}")]
    Truncated {
        /// The last complete line or record.
        place: Location,
    },
    /// The file cannot be read.
    #[error(transparent)]
    Io(io::Error),
    /// A column or the delimiter does not fit the table, or cannot be inferred.
    #[error("{parameter} is {}; allowed: {allowed}", value.as_deref().unwrap_or("not given"))]
    Column {
        /// The name of the parameter.
        parameter: &'static str,
        /// The value of the parameter, if there is one.
        value: Option<String>,
        /// A description of the allowed values, including what the table contains.
        allowed: String,
    },
    /// The text has two readings, or none, unless a parameter is given.
    #[error("{parameter}: {problem}")]
    Doubt {
        /// The name of the parameter that chooses.
        parameter: &'static str,
        /// A description of the readings, each with its value of the parameter.
        problem: String,
    },
    /// A parameter is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
}

impl TraceError {
    /// Creates a [`Malformed`](Self::Malformed) error, truncating `found` to 60 bytes.
    pub fn malformed(place: Location, found: &[u8], allowed: &'static str) -> Self {
        const MAX_LEN: usize = 60;
        let cut = &found[..found.len().min(MAX_LEN)];
        let mut found = String::from_utf8_lossy(cut).into_owned();
        if cut.len() == MAX_LEN {
            found.push_str("...");
        }
        Self::Malformed { place, found, allowed }
    }

    /// Creates a [`Doubt`](Self::Doubt) error.
    pub fn doubt(parameter: &'static str, problem: String) -> Self {
        Self::Doubt { parameter, problem }
    }

    /// Creates a [`Column`](Self::Column) error.
    pub fn column(parameter: &'static str, value: Option<&str>, allowed: String) -> Self {
        Self::Column { parameter, value: value.map(str::to_owned), allowed }
    }
}
