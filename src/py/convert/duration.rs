//! Parses durations from Python: seconds as a number, a string such as `"150ms"`, or a timedelta of Python,
//! numpy or pandas.
//!
//! Every duration of the package is read here. Text in the short form, which handlers and the cells of logs
//! use, is parsed natively. Other text, such as `"800 msec"`, goes to `course/questions/quantities.py`, whose
//! notation of numbers also serves sizes and probabilities.
use distlab_sim::{Span, Time};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDelta, PyDeltaAccess, PyFloat, PyInt, PyString, PyTuple};

use super::errors::{bad_type, bad_value};

const ALLOWED: &str = "seconds as a number, text like '150ms' (ns, us, ms, s, min, h, d), or a timedelta";

/// The maximum duration: 100 years.
const MAX_NS: u64 = 100 * 365 * 86_400 * 1_000_000_000;

/// Parses a non-negative duration to nanoseconds. `parameter` is the name used in errors.
#[pyfunction(signature = (value, parameter = "duration"))]
pub fn nanoseconds(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<Time> {
    let found = u64::try_from(signed_nanoseconds(value, parameter)?).ok().filter(|ns| *ns <= MAX_NS);
    found.ok_or_else(|| bad_value(parameter, value, "a duration from 0 to 100 years"))
}

/// Parses a duration that may be negative to nanoseconds.
#[pyfunction(name = "signed_nanoseconds", signature = (value, parameter = "offset"))]
pub fn offset(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<i64> {
    let found =
        i64::try_from(signed_nanoseconds(value, parameter)?).ok().filter(|ns| ns.unsigned_abs() <= MAX_NS);
    found.ok_or_else(|| bad_value(parameter, value, "a positive or negative duration of at most 100 years"))
}

/// Parses a duration of any sign and size to nanoseconds.
fn signed_nanoseconds(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<i128> {
    if let Ok(text) = value.cast::<PyString>() {
        return text_nanoseconds(text)?.ok_or_else(|| bad_value(parameter, value, ALLOWED));
    }
    let wrong = || bad_type(parameter, value, ALLOWED);
    if value.is_instance_of::<PyDelta>() && value.hasattr("to_timedelta64")? {
        let exact = value.call_method0("to_timedelta64")?; // a pandas timedelta: keep its nanoseconds
        return ticks(&exact)?.ok_or_else(wrong);
    }
    if let Ok(delta) = value.cast::<PyDelta>() {
        let seconds = i128::from(delta.get_days()) * 86_400 + i128::from(delta.get_seconds());
        return Ok((seconds * 1_000_000 + i128::from(delta.get_microseconds())) * 1_000);
    }
    let is_python = value.is_instance_of::<PyFloat>() || value.is_instance_of::<PyInt>();
    let kind = if is_python { None } else { numpy_kind(value) };
    match kind.as_deref() {
        Some("m") => ticks(value)?.ok_or_else(wrong),
        Some(kind) if !"iuf".contains(kind) => Err(wrong()),
        _ => {
            let seconds = number(value).ok_or_else(wrong)?;
            // Map NaN to an out-of-range value, so that the caller rejects it.
            Ok(if seconds.is_nan() { i128::MAX } else { (seconds * 1e9).round() as i128 })
        }
    }
}

/// Parses text in any spelling to nanoseconds. Returns `None` if it is no duration.
fn text_nanoseconds(value: &Bound<'_, PyString>) -> PyResult<Option<i128>> {
    let text = value.to_string_lossy();
    let (sign, length) = text.trim().strip_prefix('-').map_or((1, text.trim()), |length| (-1, length));
    if let Some(ns) = parse(length) {
        return Ok(Some(sign * ns));
    }
    let py = value.py();
    let quantities = py.import(intern!(py, "distlab.course.questions.quantities"))?;
    quantities.call_method1(intern!(py, "printed_nanoseconds"), (value,))?.extract()
}

/// Returns the `dtype.kind` of a numpy scalar, `"array"` for an array, and `None` for other objects.
fn numpy_kind(value: &Bound<'_, PyAny>) -> Option<String> {
    let dtype = value.getattr("dtype").ok()?;
    let is_scalar = value.getattr("ndim").and_then(|it| it.extract::<u32>()).is_ok_and(|it| it == 0);
    if is_scalar { dtype.getattr("kind").ok()?.extract().ok() } else { Some("array".into()) }
}

/// Converts a `numpy.timedelta64` to nanoseconds. Returns `None` for NaT and for unsupported units such as
/// months.
fn ticks(value: &Bound<'_, PyAny>) -> PyResult<Option<i128>> {
    let numpy = value.py().import("numpy")?;
    let (unit, size): (String, i128) =
        numpy.call_method1("datetime_data", (value.getattr("dtype")?,))?.extract()?;
    let count: i64 = value.call_method1("astype", ("int64",))?.extract()?;
    let count = i128::from(count) * size;
    let unit_ns = match unit.as_str() {
        "ns" => 1,
        "us" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        "D" => 86_400_000_000_000,
        "W" => 604_800_000_000_000,
        _ => return Ok(None),
    };
    Ok((count != i128::from(i64::MIN) * size).then_some(count * unit_ns))
}

/// Converts any number except a `bool` to a float. An integer that is too large becomes infinity.
fn number(value: &Bound<'_, PyAny>) -> Option<f64> {
    if value.is_instance_of::<PyBool>() {
        return None;
    }
    value.extract::<f64>().ok().or_else(|| value.is_instance_of::<PyInt>().then_some(f64::INFINITY))
}

/// Parses a duration, or a pair `(shortest, longest)` of durations.
pub fn span(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<Span> {
    let Ok(pair) = value.cast::<PyTuple>() else { return Ok(Span::exactly(nanoseconds(value, parameter)?)) };
    if pair.len() != 2 {
        return Err(bad_value(parameter, value, "a duration or a pair (shortest, longest) of durations"));
    }
    let (min, max) =
        (nanoseconds(&pair.get_item(0)?, parameter)?, nanoseconds(&pair.get_item(1)?, parameter)?);
    if min > max {
        return Err(bad_value(parameter, value, "the shorter duration first"));
    }
    Ok(Span { min, max })
}

/// Parses the short form with integer arithmetic, so that `"0.1ms"` is exactly 100,000 ns. Like every
/// other form, it is rounded to the nearest nanosecond, and a tie away from zero.
fn parse(text: &str) -> Option<i128> {
    let unit_at = text.find(|c: char| !matches!(c, '0'..='9' | '.' | '_'))?;
    let (number, unit) = text.split_at(unit_at);
    let unit_ns: i128 = match unit.trim_start() {
        "ns" => 1,
        "us" | "µs" | "μs" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" | "min" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        "d" => 86_400_000_000_000,
        _ => return None,
    };
    if let Some(whole) = number.parse::<u64>().ok().filter(|_| number.len() <= 20) {
        return Some(i128::from(whole) * unit_ns); // the usual case, in which handlers set timers
    }
    let number = number.replace('_', "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    if whole.len() > 20 || fraction.len() > 18 || whole.len() + fraction.len() == 0 {
        return None;
    }
    let digits = |it: &str| if it.is_empty() { Some(0) } else { it.parse::<i128>().ok() };
    let scale = 10_i128.pow(fraction.len() as u32);
    Some(digits(whole)? * unit_ns + (digits(fraction)? * unit_ns + scale / 2) / scale)
}
