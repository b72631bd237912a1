//! Converts panics to exceptions, so that they do not reach the interpreter.
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use pyo3::prelude::*;

use crate::errors::class::InternalError;

/// Runs `body`, and converts a panic to an `InternalError` that includes `seed`.
pub fn guarded<R>(seed: Option<u64>, body: impl FnOnce() -> R) -> PyResult<R> {
    catch_unwind(AssertUnwindSafe(body))
        .map_err(|panic| InternalError::new_err((panic_message(&*panic), seed)))
}

/// Returns the message of a panic.
pub fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("the engine panicked").to_owned()
}
