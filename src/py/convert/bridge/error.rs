//! What can be wrong with a value at the border, and where inside it.
use std::fmt::Display;

use distlab_data::Problem;
use pyo3::prelude::*;

use crate::errors::class::{ParameterError, ParameterTypeError};

/// Boxed, so that results stay small where nothing is wrong.
#[derive(Debug)]
pub struct Error(Box<Inner>);

#[derive(Debug)]
struct Inner {
    /// From the inside out.
    path: Vec<String>,
    /// What was there instead.
    value: Option<Py<PyAny>>,
    cause: Cause,
}

#[derive(Debug)]
enum Cause {
    Data(Problem),
    /// Python raised an exception.
    Raised(PyErr),
}

/// One step into a value.
pub(super) enum Place {
    Field(String),
    Item(usize),
    /// What a dict has for a key.
    Entry(String),
    Key(String),
}

impl Error {
    /// An error of its own words.
    pub fn new(problem: impl Display) -> Self {
        Cause::Data(Problem::Words(problem.to_string())).into()
    }

    pub fn wrong_type(value: &Bound<'_, PyAny>, allowed: impl Display) -> Self {
        Self::from(Cause::Data(Problem::Type(allowed.to_string()))).about(value)
    }

    /// `places` lead from the outside to `value`.
    pub(super) fn from_data(
        problem: distlab_data::Error,
        places: Vec<Place>,
        value: &Bound<'_, PyAny>,
    ) -> Self {
        let place = |it| match it {
            Place::Field(name) => name,
            Place::Item(place) => format!("[{place}]"),
            Place::Entry(key) => format!("[{key}]"),
            Place::Key(key) => format!("[key {key}]"),
        };
        let mut error = Self::from(Cause::Data(problem.into_problem())).about(value);
        error.0.path = places.into_iter().rev().map(place).collect();
        error
    }

    /// Says which value was wrong, unless that is known more closely.
    pub fn about(mut self, value: &Bound<'_, PyAny>) -> Self {
        self.0.value.get_or_insert_with(|| value.clone().unbind());
        self
    }

    /// Adds where inside a value it was.
    pub fn within(mut self, place: impl Into<String>) -> Self {
        self.0.path.push(place.into());
        self
    }

    pub fn into_pyerr(self, py: Python<'_>, root: &str) -> PyErr {
        let Inner { path, value, cause } = *self.0;
        let mut parameter = root.to_owned();
        for place in path.iter().rev() {
            let dot = if parameter.is_empty() || place.starts_with('[') { "" } else { "." };
            parameter = format!("{parameter}{dot}{place}");
        }
        let value = value.unwrap_or_else(|| py.None());
        match cause {
            Cause::Data(Problem::Type(allowed)) => ParameterTypeError::new_err((parameter, value, allowed)),
            Cause::Data(Problem::Value(allowed, _)) => ParameterError::new_err((parameter, value, allowed)),
            Cause::Data(Problem::Words(problem)) => ParameterError::new_err((parameter, value, "", problem)),
            Cause::Raised(error) => error,
        }
    }
}

impl From<Cause> for Error {
    fn from(cause: Cause) -> Self {
        Self(Box::new(Inner { path: Vec::new(), value: None, cause }))
    }
}
impl From<PyErr> for Error {
    fn from(error: PyErr) -> Self {
        Cause::Raised(error).into()
    }
}
impl From<distlab_data::Error> for Error {
    fn from(error: distlab_data::Error) -> Self {
        Cause::Data(error.into_problem()).into()
    }
}

/// A key in an error message.
pub(super) fn shown(key: &Bound<'_, PyAny>) -> String {
    key.repr().map_or_else(|_| key.get_type().to_string(), |it| it.to_string_lossy().into_owned())
}
