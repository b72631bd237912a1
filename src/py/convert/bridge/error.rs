//! Conversion errors, with the path to the invalid part of a value.
use std::fmt::Display;

use distlab_data::Problem;
use pyo3::prelude::*;

use crate::errors::class::{ParameterError, ParameterTypeError};

/// An error while converting a value. It is boxed to keep `Result`s small.
#[derive(Debug)]
pub struct Error(Box<Inner>);

#[derive(Debug)]
struct Inner {
    /// The path to the invalid value, innermost step first.
    path: Vec<String>,
    /// The invalid value.
    value: Option<Py<PyAny>>,
    cause: Cause,
}

#[derive(Debug)]
enum Cause {
    Data(Problem),
    /// Python raised an exception.
    Raised(PyErr),
}

/// One step of a path into a value.
pub(super) enum PathStep {
    Field(String),
    Item(usize),
    /// The value of the given dict key.
    Entry(String),
    Key(String),
}

impl Error {
    /// Creates an error with a custom message.
    pub fn new(problem: impl Display) -> Self {
        Cause::Data(Problem::Words(problem.to_string())).into()
    }

    pub fn wrong_type(value: &Bound<'_, PyAny>, allowed: impl Display) -> Self {
        Self::from(Cause::Data(Problem::Type(allowed.to_string()))).about(value)
    }

    /// Creates an error for `value`, which is at `path` (outermost step first).
    pub(super) fn from_data(
        problem: distlab_data::Error,
        path: Vec<PathStep>,
        value: &Bound<'_, PyAny>,
    ) -> Self {
        let step = |it| match it {
            PathStep::Field(name) => name,
            PathStep::Item(step) => format!("[{step}]"),
            PathStep::Entry(key) => format!("[{key}]"),
            PathStep::Key(key) => format!("[key {key}]"),
        };
        let mut error = Self::from(Cause::Data(problem.into_problem())).about(value);
        error.0.path = path.into_iter().rev().map(step).collect();
        error
    }

    /// Records the invalid value, unless a more specific one is already recorded.
    pub fn about(mut self, value: &Bound<'_, PyAny>) -> Self {
        self.0.value.get_or_insert_with(|| value.clone().unbind());
        self
    }

    /// Prepends a step to the path.
    pub fn within(mut self, step: impl Into<String>) -> Self {
        self.0.path.push(step.into());
        self
    }

    pub fn into_pyerr(self, py: Python<'_>, root: &str) -> PyErr {
        let Inner { path, value, cause } = *self.0;
        let mut parameter = root.to_owned();
        for step in path.iter().rev() {
            let dot = if parameter.is_empty() || step.starts_with('[') { "" } else { "." };
            parameter = format!("{parameter}{dot}{step}");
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

/// Formats a dict key for an error message.
pub(super) fn shown(key: &Bound<'_, PyAny>) -> String {
    key.repr().map_or_else(|_| key.get_type().to_string(), |it| it.to_string_lossy().into_owned())
}
