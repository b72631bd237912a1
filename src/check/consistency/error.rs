//! Errors for input that a checker cannot handle.
use std::sync::Arc;

use distlab_sim::Value;
use thiserror::Error;

use super::history::number;
use super::model::Model;

/// The reason why a history cannot be checked against a model. A violation of the model is reported in a
/// [`Verdict`](super::Verdict), not as an error.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Error {
    /// The specification does not support this kind of operation.
    #[error("operation {row} ({what}): `{spec}` has no operation `{kind}`; it has {allowed}")]
    UnknownKind {
        /// The row of the operation.
        row: usize,
        /// A description of the operation.
        what: String,
        /// The name of the specification.
        spec: String,
        /// The unsupported kind.
        kind: Arc<str>,
        /// The kinds that the specification supports.
        allowed: String,
    },
    /// An operation of a supported kind has an invalid key, argument or result.
    #[error("operation {row} ({what}): {problem}")]
    BadOperation {
        /// The row of the operation.
        row: usize,
        /// A description of the operation.
        what: String,
        /// A description of the problem and of the expected form.
        problem: String,
    },
    /// The initial value of the history is invalid for the specification.
    #[error("the initial value of `{spec}` must be {allowed} (got {})", number::format(value))]
    Initial {
        /// The name of the specification.
        spec: String,
        /// The initial value of the history.
        value: Value,
        /// A description of the valid initial values.
        allowed: String,
    },
    /// The model is not defined for this kind of history.
    #[error("{model} is not defined for {what}; {hint}")]
    NotDefined {
        /// The model.
        model: Model,
        /// A description of the unsupported input.
        what: String,
        /// A suggested alternative.
        hint: String,
    },
    /// A user-defined specification failed. The caller, which owns the specification, has the original error.
    #[error("the specification failed at operation {row}")]
    Specification {
        /// The row of the operation that the specification was applying.
        row: usize,
    },
}
