//! Durations as users write them: float seconds, `"150ms"`, a `timedelta` of Python, numpy or pandas.
use distlab_sim::{Span, Time};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDelta, PyDeltaAccess, PyFloat, PyInt, PyString, PyTuple};

use super::errors::{bad_type, bad_value};

const ALLOWED: &str = "seconds as a number, text like '150ms' (ns, us, ms, s, min, h, d), or a timedelta";

/// The longest there is: 100 years.
const MOST_NS: u64 = 100 * 365 * 86_400 * 1_000_000_000;

/// A duration in nanoseconds; `parameter` is what an error calls it.
pub fn nanoseconds(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<Time> {
    let found = u64::try_from(either_way(value, parameter)?).ok().filter(|ns| *ns <= MOST_NS);
    found.ok_or_else(|| bad_value(parameter, value, "a duration from 0 to 100 years"))
}

/// A duration that may be negative, in nanoseconds.
pub fn offset(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<i64> {
    let found = i64::try_from(either_way(value, parameter)?).ok().filter(|ns| ns.unsigned_abs() <= MOST_NS);
    found.ok_or_else(|| bad_value(parameter, value, "a duration of at most 100 years, or minus that"))
}

/// In nanoseconds, however long it is.
fn either_way(value: &Bound<'_, PyAny>, parameter: &str) -> PyResult<i128> {
    if let Ok(text) = value.cast::<PyString>() {
        let text = text.to_string_lossy();
        let (sign, length) = text.trim().strip_prefix('-').map_or((1, text.trim()), |length| (-1, length));
        return parse(length).map(|ns| sign * ns).ok_or_else(|| bad_value(parameter, value, ALLOWED));
    }
    let wrong = || bad_type(parameter, value, ALLOWED);
    if value.is_instance_of::<PyDelta>() && value.hasattr("to_timedelta64")? {
        let exact = value.call_method0("to_timedelta64")?; // of pandas, whose nanoseconds Python's have no place for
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
            // NaN is as wrong as what is too long.
            Ok(if seconds.is_nan() { i128::MAX } else { (seconds * 1e9).round() as i128 })
        }
    }
}

/// What kind of thing numpy holds, by the letter that it has for it; None: it is not numpy's, or has not one value.
fn numpy_kind(value: &Bound<'_, PyAny>) -> Option<String> {
    let dtype = value.getattr("dtype").ok()?;
    let is_one = value.getattr("ndim").and_then(|it| it.extract::<u32>()).is_ok_and(|it| it == 0);
    if is_one { dtype.getattr("kind").ok()?.extract().ok() } else { Some("array".into()) }
}

/// Of a `numpy.timedelta64` its nanoseconds; None where it is no time, or counts months.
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

/// Seconds, of Python or of anything that is a number; one that is too large is infinite.
fn number(value: &Bound<'_, PyAny>) -> Option<f64> {
    if value.is_instance_of::<PyBool>() {
        return None;
    }
    value.extract::<f64>().ok().or_else(|| value.is_instance_of::<PyInt>().then_some(f64::INFINITY))
}

/// A duration, or a pair of them: the shortest and the longest it can be.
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

/// Exact, unlike arithmetic with floats: `"0.1ms"` is 100,000 ns. Digits below a nanosecond are dropped.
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
    let number = number.replace('_', "");
    let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
    if whole.len() > 20 || fraction.len() > 18 || whole.len() + fraction.len() == 0 {
        return None;
    }
    let digits = |it: &str| if it.is_empty() { Some(0) } else { it.parse::<i128>().ok() };
    let scale = 10_i128.pow(fraction.len() as u32);
    Some(digits(whole)? * unit_ns + digits(fraction)? * unit_ns / scale)
}
