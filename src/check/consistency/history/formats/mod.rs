//! Histories from text: the notation of the notes' figures, and the logs of Jepsen, Knossos and Elle.
use thiserror::Error;

use self::edn::Form;
use super::{History, Kind, Malformed};

pub mod edn;
mod event;
pub mod jepsen;
mod keys;
pub mod notation;
mod tabs;
pub mod writer;

/// Text that is no history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Unreadable {
    /// The text does not have the form.
    #[error("line {line}, column {column}: {problem}")]
    Syntax {
        /// Which line, from 1.
        line: usize,
        /// Which character of it, from 1.
        column: usize,
        /// What is wrong, and what would be right.
        problem: String,
    },
    /// It has the form, but no history can be like that.
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// An event that cannot be understood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// Where its form begins.
    pub at: usize,
    /// What is wrong, and what would be right.
    pub problem: String,
}

impl Fault {
    fn at(form: &Form<'_>, problem: impl Into<String>) -> Self {
        Self { at: form.at, problem: problem.into() }
    }

    fn in_text(self, text: &str) -> Unreadable {
        Unreadable::at(text, self.at, self.problem)
    }
}

/// A history with what its text said besides.
#[derive(Clone, Debug, PartialEq)]
pub struct Timed {
    /// The history.
    pub history: History,
    /// When everything happened.
    pub times: Times,
    /// Of each operation, the kind that has exactly the name it was called by.
    pub words: Vec<Kind>,
    /// Which operations are questions to a state machine, rather than commands; of those beyond the last, none is.
    pub questions: Vec<bool>,
    /// Which operations asked for the past, and so keep to no real time; of those beyond the last, none did.
    pub past: Vec<bool>,
}

/// When operations were asked and answered. They are for people; what counts is the order that a history knows.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Times {
    /// When each operation was asked, in the unit of the text.
    pub invoked: Vec<f64>,
    /// When each operation was answered; NaN if it was not.
    pub completed: Vec<f64>,
    /// Both in nanoseconds, where floating point cannot tell them apart; -1 for what was not answered.
    pub nanoseconds: Option<(Vec<i64>, Vec<i64>)>,
}

impl Times {
    /// Up to here, nanoseconds become seconds and come back the same.
    const EXACT: u64 = 1 << 50;

    /// Of whole nanoseconds, in seconds.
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

    /// Of the numbers of events.
    fn counted(times: Vec<(i64, Option<i64>)>) -> Self {
        Self {
            invoked: times.iter().map(|(begin, _)| *begin as f64).collect(),
            completed: times.iter().map(|(_, end)| end.map_or(f64::NAN, |it| it as f64)).collect(),
            nanoseconds: None,
        }
    }

    /// Those of some rows.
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

/// A number for each time, in the same order. (Times are compared, never calculated with.)
pub fn rank(time: f64) -> i64 {
    let bits = (time + 0.0).to_bits() as i64; // + 0.0: there is one zero
    if bits < 0 { i64::MIN - bits } else { bits }
}

impl Unreadable {
    /// A fault at a byte of the text.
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
    fn faults_are_where_they_are() {
        let Unreadable::Syntax { line, column, .. } = Unreadable::at("ab\ncd", 4, "no") else { panic!() };
        assert_eq!((line, column), (2, 2));
    }

    #[test]
    fn seconds_say_which_nanosecond_it_was_or_the_nanoseconds_stay() {
        for time in [0, 1, 99_286_665_244, (1 << 50) - 1, 1 << 50, -(1 << 50)] {
            let times = Times::nanoseconds(vec![(time, None)]);
            assert_eq!((times.invoked[0] * 1e9).round() as i64, time);
            assert_eq!(times.nanoseconds, None);
        }
        let epoch = 1_700_000_000_000_000_123;
        assert_eq!(Times::nanoseconds(vec![(epoch, None)]).nanoseconds, Some((vec![epoch], vec![-1])));
    }
}
