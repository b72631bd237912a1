//! Builds histories from Python columns.
use distlab_check::consistency::history::formats::rank;
use distlab_check::consistency::history::{Access, Builder, Kind, Malformed, NULL};
use distlab_sim::{Outcome, Value};
use numpy::{PyArray1, PyArrayMethods, PyReadonlyArray1};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PySequence, PyString, PyTuple};

use super::{HistoryError, Timed, Times};
use crate::value::value_of;

/// A column of keys, arguments or results, as value IDs.
pub(super) struct Column(Vec<u32>);

/// The converted columns.
struct Rows {
    process: Vec<u32>,
    kind: Vec<Kind>,
    key: Column,
    argument: Column,
    result: Column,
    status: Vec<Outcome>,
    event_times: EventTimes,
}

/// The times for display, and for each row the integer ranks that define the order of its events.
struct EventTimes {
    times: Times,
    ranks: Vec<(i64, Option<i64>)>,
}

/// Builds a history from columns of equal length.
///
/// The required columns are `process`, `kind`, `key`, `argument`, `result`, `status`, `invoked` and
/// `completed`. `accesses` has a list of `[function, key, value]` for each transaction, and None for other
/// operations. If present, `invoked_ns` and `completed_ns` are the exact times, and `invoked_index` and
/// `completed_index` define the order of events regardless of the times.
pub(super) fn from_columns(
    columns: &Bound<'_, PyDict>,
    initial: &Bound<'_, PyAny>,
    exact_kinds: bool,
) -> PyResult<Timed> {
    let mut builder = Builder::default();
    builder.initial(value_of(initial)?);
    let of = |name: &str| column(columns, name);
    let process = of("process")?;
    let length = process.len()?;
    let rows = Rows {
        process: processes(&mut builder, &process)?,
        kind: kinds(&mut builder, &of("kind")?, exact_kinds)?,
        key: values(&mut builder, &of("key")?, length)?,
        argument: values(&mut builder, &of("argument")?, length)?,
        result: values(&mut builder, &of("result")?, length)?,
        status: statuses(&of("status")?)?,
        event_times: event_times(columns)?,
    };
    let words = match columns.get_item("word")? {
        _ if exact_kinds => vec![],
        Some(words) => kinds(&mut builder, &words, true)?,
        None => kinds(&mut builder, &of("kind")?, true)?,
    };
    let accesses = columns.get_item("accesses")?.filter(|it| !it.is_none());
    fill(&mut builder, &rows, accesses.as_ref(), exact_kinds)?;
    let history = builder.finish().map_err(|it| history_error(&it, &rows.event_times.times))?;
    Ok(Timed { history, times: rows.event_times.times, words, questions: vec![], past: vec![] })
}

fn column<'py>(columns: &Bound<'py, PyDict>, name: &str) -> PyResult<Bound<'py, PyAny>> {
    let missing = || HistoryError::new_err((name.to_owned(), None::<()>, "a column"));
    columns.get_item(name)?.ok_or_else(missing)
}

/// Converts the error for a malformed history, adding the original times if an operation completes before it
/// starts.
fn history_error(error: &Malformed, times: &Times) -> PyErr {
    let problem = match error {
        Malformed::Backwards { row, .. } if times.completed[*row] < times.invoked[*row] => {
            format!("{error}: completed at {}, invoked at {}", times.completed[*row], times.invoked[*row])
        }
        _ => error.to_string(),
    };
    super::unreadable(&problem)
}

fn fill(
    builder: &mut Builder,
    rows: &Rows,
    accesses: Option<&Bound<'_, PyAny>>,
    exact_kinds: bool,
) -> PyResult<()> {
    for row in 0..rows.process.len() {
        let (process, kind, status) = (rows.process[row], rows.kind[row], rows.status[row]);
        let (invoked, completed) = rows.event_times.ranks[row];
        if kind == Kind::TXN && !exact_kinds {
            let given = accesses.map(|it| it.get_item(row)).transpose()?;
            let complete = status == Outcome::Ok && completed.is_some();
            let accesses = given.map_or(Ok(vec![]), |it| transaction(builder, &it, row, complete))?;
            builder.push_txn(process, accesses, status, invoked, completed);
            continue;
        }
        // A numeric column cannot hold null, so ignore the argument of a plain read and the result of a plain
        // write.
        let argument = if !exact_kinds
            && kind == Kind::READ
            && rows.argument.0[row] != NULL
            && rows.key.0[row] != NULL
        {
            NULL
        } else {
            rows.argument.0[row]
        };
        // The exception is a write whose result lists the siblings that it replaced.
        let lists_siblings = matches!(builder.value_of(rows.result.0[row]), Value::List(_));
        let result =
            if !exact_kinds && kind == Kind::WRITE && !lists_siblings { NULL } else { rows.result.0[row] };
        builder.push(process, kind, rows.key.0[row], argument, result, status, invoked, completed);
    }
    Ok(())
}

fn processes(builder: &mut Builder, column: &Bound<'_, PyAny>) -> PyResult<Vec<u32>> {
    if let Some(numbers) = integers(column) {
        let mut known = Dense::of(&numbers);
        return Ok(numbers.iter().map(|it| known.number(*it, || builder.process(&it.to_string()))).collect());
    }
    let mut found = Vec::with_capacity(column.len()?);
    for item in column.try_iter()? {
        let item = item?;
        found.push(match item.cast::<PyString>() {
            Ok(name) => builder.process(&name.to_string_lossy()),
            Err(_) => builder.process(&item.str()?.to_string_lossy()),
        });
    }
    Ok(found)
}

/// Interns the kinds. Synonyms are merged unless `exact` is set.
fn kinds(builder: &mut Builder, column: &Bound<'_, PyAny>, exact: bool) -> PyResult<Vec<Kind>> {
    let mut found = Vec::with_capacity(column.len()?);
    let mut seen: Vec<(String, Kind)> = Vec::new(); // There are few kinds, so a linear search is fast.
    for (row, item) in column.try_iter()?.enumerate() {
        let item = item?;
        let name = item.cast::<PyString>().map_err(|_| {
            HistoryError::new_err((
                format!("row {row}: kind"),
                item.clone().unbind(),
                "a string like \"read\"",
            ))
        })?;
        let name = name.to_str()?;
        let kind = seen.iter().find(|(known, _)| known == name).map(|(_, kind)| *kind);
        found.push(kind.unwrap_or_else(|| {
            let kind = if exact { builder.kind_exactly(name) } else { builder.kind(name) };
            // The cache is scanned for each row, so further kinds go to the builder's hash table.
            if seen.len() < 32 {
                seen.push((name.to_owned(), kind));
            }
            kind
        }));
    }
    Ok(found)
}

fn statuses(column: &Bound<'_, PyAny>) -> PyResult<Vec<Outcome>> {
    let codes = integers(column)
        .ok_or_else(|| super::unreadable("the column status must hold the codes 0, 1 and 2"))?;
    let status = |(row, code): (usize, &i64)| match code {
        0 => Ok(Outcome::Ok),
        1 => Ok(Outcome::Fail),
        2 => Ok(Outcome::Info),
        _ => {
            Err(HistoryError::new_err((format!("row {row}: status"), *code, "0 (ok), 1 (fail) or 2 (info)")))
        }
    };
    codes.iter().enumerate().map(status).collect()
}

fn event_times(columns: &Bound<'_, PyDict>) -> PyResult<EventTimes> {
    let of = |name: &str| column(columns, name);
    let both = |begin: &str, end: &str| -> PyResult<Option<(Vec<i64>, Vec<i64>)>> {
        let (begin, end) = (columns.get_item(begin)?, columns.get_item(end)?);
        Ok(begin.as_ref().and_then(integers).zip(end.as_ref().and_then(integers)))
    };
    let (invoked, completed) = (of("invoked")?, of("completed")?);
    let nanoseconds = both("invoked_ns", "completed_ns")?;
    let order = match both("invoked_index", "completed_index")? {
        Some(order) => Some(order),
        None => nanoseconds.clone(),
    };
    let ranks: Vec<(i64, Option<i64>)>;
    let mut times = Times { nanoseconds, ..Times::default() };
    if let (Some(begin), Some(end)) = (integers(&invoked), integers(&completed)) {
        times.invoked = begin.iter().map(|it| *it as f64).collect();
        times.completed = end.iter().map(|it| *it as f64).collect();
        let (begin, end) = order.unwrap_or((begin, end));
        ranks = begin.into_iter().zip(end.into_iter().map(Some)).collect();
    } else {
        (times.invoked, times.completed) = (floats(&invoked, "invoked")?, floats(&completed, "completed")?);
        if let Some(row) = times.invoked.iter().position(|it| !it.is_finite()) {
            let (name, time) = (format!("row {row}: invoked"), times.invoked[row]);
            return Err(HistoryError::new_err((name, time, "a finite time")));
        }
        let (begin, end) = order.unwrap_or_else(|| {
            let ranks = |times: &[f64]| times.iter().map(|it| rank(*it)).collect();
            (ranks(&times.invoked), ranks(&times.completed))
        });
        let if_completed = |(time, rank): (&f64, i64)| time.is_finite().then_some(rank);
        ranks = begin.into_iter().zip(times.completed.iter().zip(end).map(if_completed)).collect();
    }
    let length = times.invoked.len();
    let fits = |it: &(Vec<i64>, Vec<i64>)| it.0.len() == length && it.1.len() == length;
    if ranks.len() != length || !times.nanoseconds.as_ref().is_none_or(fits) {
        return Err(super::unreadable("the columns of times are not equally long"));
    }
    Ok(EventTimes { times, ranks })
}

fn floats(column: &Bound<'_, PyAny>, name: &str) -> PyResult<Vec<f64>> {
    let array: PyReadonlyArray1<'_, f64> = column
        .extract()
        .map_err(|_| super::unreadable(&format!("the column {name} must hold times as float64")))?;
    Ok(array.as_array().iter().copied().collect())
}

/// Converts a numpy array of integers, or returns `None` for any other column.
fn integers(column: &Bound<'_, PyAny>) -> Option<Vec<i64>> {
    fn of<T: numpy::Element + Copy + Into<i64>>(column: &Bound<'_, PyAny>) -> Option<Vec<i64>> {
        let array = column.cast::<PyArray1<T>>().ok()?.try_readonly().ok()?;
        Some(array.as_array().iter().map(|it| (*it).into()).collect())
    }
    of::<i64>(column)
        .or_else(|| of::<i32>(column))
        .or_else(|| of::<u32>(column))
        .or_else(|| of::<u8>(column))
        .or_else(|| of::<i16>(column))
        .or_else(|| of::<u16>(column))
        .or_else(|| of::<i8>(column))
}

/// A cache from integers to IDs. It is a lookup table if the integers span a small range, and disabled
/// otherwise.
struct Dense {
    first: i64,
    numbers: Vec<u32>,
}

impl Dense {
    const UNKNOWN: u32 = u32::MAX;

    fn of(values: &[i64]) -> Self {
        let first = values.iter().copied().min().unwrap_or(0);
        let last = values.iter().copied().max().unwrap_or(0);
        let span = last
            .checked_sub(first)
            .and_then(|it| usize::try_from(it).ok())
            .filter(|it| *it < 4 * values.len() + 1024);
        Self { first, numbers: vec![Self::UNKNOWN; span.map_or(0, |it| it + 1)] }
    }

    fn number(&mut self, value: i64, new: impl FnOnce() -> u32) -> u32 {
        if self.numbers.is_empty() {
            return new();
        }
        let slot = &mut self.numbers[(value - self.first) as usize];
        if *slot == Self::UNKNOWN {
            *slot = new();
        }
        *slot
    }
}

fn values(builder: &mut Builder, column: &Bound<'_, PyAny>, length: usize) -> PyResult<Column> {
    if column.is_none() {
        return Ok(Column(vec![NULL; length]));
    }
    if let Some(numbers) = integers(column) {
        let mut known = Dense::of(&numbers);
        let number = |it: &i64| known.number(*it, || builder.value(Value::Int(*it)));
        return Ok(Column(numbers.iter().map(number).collect()));
    }
    let mut found = Vec::with_capacity(length);
    for item in column.try_iter()? {
        found.push(builder.value(value_of(&item?)?));
    }
    Ok(Column(found))
}

fn transaction(
    builder: &mut Builder,
    given: &Bound<'_, PyAny>,
    row: usize,
    complete: bool,
) -> PyResult<Vec<(u32, Access)>> {
    let mut accesses = Vec::new();
    let history_error = |what: &Bound<'_, PyAny>, allowed| {
        HistoryError::new_err((format!("row {row}: transaction"), what.clone().unbind(), allowed))
    };
    let items = given.try_iter().map_err(|_| history_error(given, "a list of accesses"))?;
    for item in items {
        let item = item?;
        let wrong =
            || history_error(&item, "[\"r\", key, value], [\"w\", key, value] or [\"append\", key, value]");
        let parts = item.cast::<PySequence>().map_err(|_| wrong())?;
        let (2..=3) = parts.len()? else { return Err(wrong()) };
        let function = parts.get_item(0)?;
        let function = function.cast::<PyString>().map_err(|_| wrong())?.to_string_lossy().into_owned();
        let key = builder.value(value_of(&parts.get_item(1)?)?);
        let value = if parts.len()? == 3 { Some(parts.get_item(2)?) } else { None };
        let access = match (builder.kind(&function), value) {
            (Kind::READ, None) => Access::ReadUnknown,
            (Kind::READ, Some(value)) if value.is_none() && !complete => Access::ReadUnknown,
            (Kind::READ, Some(value))
                if value.is_instance_of::<PyList>() || value.is_instance_of::<PyTuple>() =>
            {
                let mut elements = Vec::new();
                for element in value.try_iter()? {
                    elements.push(builder.value(value_of(&element?)?));
                }
                Access::ReadList(builder.list(elements))
            }
            (Kind::READ, Some(value)) => Access::Read(builder.value(value_of(&value)?)),
            (Kind::WRITE, Some(value)) => Access::Write(builder.value(value_of(&value)?)),
            (Kind::APPEND, Some(value)) => Access::Append(builder.value(value_of(&value)?)),
            _ => return Err(wrong()),
        };
        accesses.push((key, access));
    }
    Ok(accesses)
}

/// Builds a history of transactions from three groups of flat arrays, which have one entry per transaction,
/// per access, and per element of a list that was read.
pub(super) fn from_transactions(columns: &Bound<'_, PyDict>, initial: &Bound<'_, PyAny>) -> PyResult<Timed> {
    let mut builder = Builder::default();
    builder.initial(value_of(initial)?);
    let of = |name: &str| column(columns, name);
    let numbers = |name: &str| -> PyResult<Vec<i64>> {
        integers(&of(name)?)
            .ok_or_else(|| super::unreadable(&format!("the column {name} must hold integers")))
    };
    let process = processes(&mut builder, &of("process")?)?;
    let status = statuses(&of("status")?)?;
    let event_times = event_times(columns)?;
    let (starts, lists) = (numbers("starts")?, numbers("list_starts")?);
    let function = numbers("function")?;
    let key = values(&mut builder, &of("key")?, function.len())?.0;
    let value = numbers("value")?;
    let elements = values(&mut builder, &of("elements")?, 0)?.0;
    let (rows, accesses) = (event_times.ranks.len(), function.len());
    for (name, got, wanted) in [
        ("process", process.len(), rows),
        ("status", status.len(), rows),
        ("starts", starts.len(), rows + 1),
        ("key", key.len(), accesses),
        ("value", value.len(), accesses),
    ] {
        if got != wanted {
            return Err(HistoryError::new_err((
                name,
                format!("{got} rows"),
                format!("{wanted} rows, to match the other columns"),
            )));
        }
    }
    let mut known = Dense::of(&value);
    for row in 0..process.len() {
        let mut accesses = Vec::new();
        for i in span(&starts, row, function.len(), "starts")? {
            let number = value[i];
            let access = match function[i] {
                0 => Access::Read(known.number(number, || builder.value(Value::Int(number)))),
                1 => Access::Write(known.number(number, || builder.value(Value::Int(number)))),
                2 => Access::Append(known.number(number, || builder.value(Value::Int(number)))),
                3 => {
                    let list = usize::try_from(number).unwrap_or(usize::MAX);
                    let span = span(&lists, list, elements.len(), "list_starts")?;
                    Access::ReadList(builder.list(elements[span].iter().copied()))
                }
                4 => Access::Read(NULL),
                5 => Access::ReadUnknown,
                other => {
                    let allowed =
                        "0 (read), 1 (write), 2 (append), 3 (read a list), 4 (read null) or 5 (unknown)";
                    return Err(HistoryError::new_err((format!("function[{i}]"), other, allowed)));
                }
            };
            accesses.push((key[i], access));
        }
        let (invoked, completed) = event_times.ranks[row];
        builder.push_txn(process[row], accesses, status[row], invoked, completed);
    }
    let history = builder.finish().map_err(|it| history_error(&it, &event_times.times))?;
    Ok(Timed { history, times: event_times.times, words: vec![], questions: vec![], past: vec![] })
}

/// Returns the range `starts[i]..starts[i + 1]`, or an error if it is not a valid range within `length`.
fn span(starts: &[i64], i: usize, length: usize, name: &str) -> PyResult<std::ops::Range<usize>> {
    let ends = (starts.get(i), i.checked_add(1).and_then(|next| starts.get(next)));
    match ends {
        (Some(begin), Some(end)) if 0 <= *begin && begin <= end && *end <= length as i64 => {
            Ok(*begin as usize..*end as usize)
        }
        _ => {
            let allowed = format!("ascending offsets up to {length}, with one final offset for the end");
            Err(HistoryError::new_err((format!("{name}[{i}]"), starts.get(i).copied(), allowed)))
        }
    }
}
