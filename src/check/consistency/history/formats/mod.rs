//! Text formats of histories: a compact textbook notation, and the logs of Jepsen, Knossos and Elle.
use thiserror::Error;

use self::edn::Form;
use super::{History, Kind, Malformed};

mod drains;
pub mod edn;
mod event;
pub mod jepsen;
mod keys;
pub mod notation;
pub mod pairs;
pub mod spellings;
mod tabs;
pub mod writer;

/// An error from parsing a history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ParseError {
    /// The text has a syntax error.
    #[error("line {line}, column {column}: {problem}")]
    Syntax {
        /// The line number, starting at 1.
        line: usize,
        /// The column in characters, starting at 1.
        column: usize,
        /// A description of the problem and of the expected input.
        problem: String,
    },
    /// The syntax is valid, but the history is malformed.
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// An error in one event of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The byte offset of the offending form.
    pub at: usize,
    /// A description of the problem and of the expected input.
    pub problem: String,
}

impl Fault {
    fn at(form: &Form<'_>, problem: impl Into<String>) -> Self {
        Self { at: form.at, problem: problem.into() }
    }

    /// Returns the error with the line and column that its offset has in `text`.
    pub fn in_text(self, text: &str) -> ParseError {
        ParseError::at(text, self.at, self.problem)
    }
}

const SKIPPED: &str = "this line is not an event, and is ignored";
const UNTIMED: &str = "this event has no :time, unlike others, and gets that of the previous event";

/// The number of lines or events that share a problem, and the byte offset of the first.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    count: usize,
    first: Option<usize>,
}

impl Tally {
    fn add(&mut self, at: usize) {
        self.count += 1;
        self.first.get_or_insert(at);
    }

    /// Returns the problem with its count, located at its first occurrence, or `None` if it never occurred.
    fn warning(self, problem: &str) -> Option<Fault> {
        self.first.map(|at| Fault { at, problem: format!("{problem} ({} in all)", self.count) })
    }
}

/// A parsed history with its timestamps and other metadata.
#[derive(Clone, Debug, PartialEq)]
pub struct Timed {
    /// The history.
    pub history: History,
    /// The times of the invocations and responses.
    pub times: Times,
    /// For each operation, the kind with exactly the name in the text, without resolving synonyms.
    pub words: Vec<Kind>,
    /// For each operation, whether it is a read-only query to a state machine rather than a command. Missing
    /// entries are `false`.
    pub questions: Vec<bool>,
    /// For each operation, whether it reads a past snapshot, and so is exempt from real-time order. Missing
    /// entries are `false`.
    pub past: Vec<bool>,
}

/// The times of invocations and responses, for display. Checkers use only the order of events in the
/// [`History`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Times {
    /// The invocation time of each operation, in the unit of the text.
    pub invoked: Vec<f64>,
    /// The response time of each operation, or NaN if it has no response.
    pub completed: Vec<f64>,
    /// The invocation and response times in exact nanoseconds, if they are too large for floating point. A
    /// missing response is -1.
    pub nanoseconds: Option<(Vec<i64>, Vec<i64>)>,
}

impl Times {
    /// Nanosecond values up to this magnitude survive a round trip through floating-point seconds.
    const EXACT: u64 = 1 << 50;

    /// Converts integer nanoseconds to seconds, keeping the exact values if precision would be lost.
    fn nanoseconds(times: Vec<(i64, Option<i64>)>) -> Self {
        let large = |time: i64| time.unsigned_abs() > Self::EXACT;
        let exact = times.iter().any(|(begin, end)| large(*begin) || end.is_some_and(large));
        let seconds = |time: i64| time as f64 / 1e9;
        Self {
            invoked: times.iter().map(|(begin, _)| seconds(*begin)).collect(),
            completed: times.iter().map(|(_, end)| end.map_or(f64::NAN, seconds)).collect(),
            nanoseconds: exact
                .then(|| times.into_iter().map(|(begin, end)| (begin, end.unwrap_or(-1))).unzip()),
        }
    }

    /// Uses event counts as times, for logs without timestamps.
    fn counted(times: Vec<(i64, Option<i64>)>) -> Self {
        Self {
            invoked: times.iter().map(|(begin, _)| *begin as f64).collect(),
            completed: times.iter().map(|(_, end)| end.map_or(f64::NAN, |it| it as f64)).collect(),
            nanoseconds: None,
        }
    }

    /// Returns the times of the given rows.
    pub fn select(&self, rows: &[u32]) -> Self {
        fn pick<T: Copy>(column: &[T], rows: &[u32]) -> Vec<T> {
            rows.iter().map(|row| column[*row as usize]).collect()
        }
        Self {
            invoked: pick(&self.invoked, rows),
            completed: pick(&self.completed, rows),
            nanoseconds: self.nanoseconds.as_ref().map(|(begin, end)| (pick(begin, rows), pick(end, rows))),
        }
    }
}

/// Maps a time to an integer, preserving order. The results are only suitable for comparison, not for
/// arithmetic.
pub fn rank(time: f64) -> i64 {
    let bits = (time + 0.0).to_bits() as i64; // Adding 0.0 turns -0.0 into 0.0.
    if bits < 0 { i64::MIN - bits } else { bits }
}

impl ParseError {
    /// Creates a syntax error at a byte offset of `text`.
    fn at(text: &str, offset: usize, problem: impl Into<String>) -> Self {
        let before = &text[..offset.min(text.len())];
        let line_start = before.rfind('\n').map_or(0, |it| it + 1);
        Self::Syntax {
            line: before.matches('\n').count() + 1,
            column: before[line_start..].chars().count() + 1,
            problem: problem.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_keep_the_order_of_times() {
        let times = [-2.5, -1.0, -0.0, 1e-300, 0.5, 1.0, 1e9, f64::INFINITY];
        for pair in times.windows(2) {
            assert!(rank(pair[0]) < rank(pair[1]), "{pair:?}");
        }
        assert_eq!(rank(0.0), rank(-0.0));
    }

    #[test]
    fn byte_offsets_become_lines_and_columns() {
        let ParseError::Syntax { line, column, .. } = ParseError::at("ab\ncd", 4, "no") else { panic!() };
        assert_eq!((line, column), (2, 2));
    }

    #[test]
    fn nanoseconds_are_kept_when_seconds_would_lose_precision() {
        for time in [0, 1, 99_286_665_244, (1 << 50) - 1, 1 << 50, -(1 << 50)] {
            let times = Times::nanoseconds(vec![(time, None)]);
            assert_eq!((times.invoked[0] * 1e9).round() as i64, time);
            assert_eq!(times.nanoseconds, None);
        }
        let epoch = 1_700_000_000_000_000_123;
        assert_eq!(Times::nanoseconds(vec![(epoch, None)]).nanoseconds, Some((vec![epoch], vec![-1])));
    }
}
