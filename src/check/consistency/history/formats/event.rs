//! Parses one event of a Jepsen log.
use std::borrow::Cow;

use distlab_sim::{Outcome, Value};

use super::Fault;
use super::edn::{Element, Form};
use crate::consistency::history::number;

/// An invocation or a completion. It borrows from the EDN map that it was parsed from.
#[derive(Debug)]
pub(super) struct Event<'f> {
    /// The process, if the event names one.
    pub process: Option<Cow<'f, str>>,
    pub stage: Stage,
    pub function: Option<&'f str>,
    pub value: Option<&'f Form<'f>>,
    /// The key, if the event has a `:key` field.
    pub key: Option<&'f Form<'f>>,
    pub time: Option<Time>,
    pub notes: Notes<'f>,
}

/// The `:time` of an event.
#[derive(Clone, Copy, Debug)]
pub(super) enum Time {
    /// An integer. It counts nanoseconds, as in Jepsen, unless other times of the log are in seconds.
    Integer(i64),
    /// A number of seconds, converted to nanoseconds.
    Nanoseconds(i64),
}

/// The times of a log so far.
#[derive(Debug, Default)]
pub(super) struct Clock {
    /// The most recent timestamp.
    pub now: Option<Time>,
    /// The byte offset of the first event whose time is in seconds.
    in_seconds: Option<usize>,
    /// Whether some time is an integer that is too large to be a number of seconds.
    has_large_time: bool,
}

impl Clock {
    /// Records the time of the event at the byte offset `at`.
    pub fn advance(&mut self, time: Option<Time>, at: usize) {
        self.now = time.or(self.now);
        match time {
            Some(Time::Nanoseconds(_)) => self.in_seconds = self.in_seconds.or(Some(at)),
            Some(Time::Integer(time)) => self.has_large_time |= time.unsigned_abs() >= Time::MAX_SECONDS,
            None => {}
        }
    }

    /// Returns whether the integer times of the log count seconds, or an error if it mixes units.
    pub fn counts_seconds(&self) -> Result<bool, Fault> {
        let problem = "this `:time` is in seconds, but others are in nanoseconds: use one unit";
        match self.in_seconds {
            Some(at) if self.has_large_time => Err(Fault { at, problem: problem.to_owned() }),
            first => Ok(first.is_some()),
        }
    }
}

/// The `:type` of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Invoke,
    Ok,
    Fail,
    Info,
}

/// The `:distlab` field, in which distlab's own logs keep the information that Jepsen's format would lose.
#[derive(Debug, Default)]
pub(super) struct Notes<'f> {
    /// Whether the field is present. If so, it names the key of a keyed operation, and nothing needs to be
    /// inferred.
    pub given: bool,
    /// The name of the client. The `:process` field has only its number.
    pub client: Option<&'f str>,
    pub key: Option<&'f Form<'f>>,
    pub argument: Option<&'f Form<'f>>,
    pub result: Option<&'f Form<'f>>,
    pub initial: Option<&'f Form<'f>>,
    /// The original status, if `:type` had to differ from it to follow Jepsen's conventions.
    pub stage: Option<Stage>,
    pub question: bool,
    /// Whether the operation reads a past snapshot.
    pub past: bool,
    /// Whether the event is simultaneous with the previous one, so that their order is unknown.
    pub together: bool,
}

impl Stage {
    /// Returns the outcome of an operation whose last event has this type.
    pub fn outcome(self) -> Outcome {
        match self {
            Self::Ok => Outcome::Ok,
            Self::Fail => Outcome::Fail,
            Self::Info | Self::Invoke => Outcome::Info,
        }
    }

    fn of(form: &Form<'_>) -> Result<Self, Fault> {
        Ok(match form.what.word() {
            Some("invoke") => Self::Invoke,
            Some("ok") => Self::Ok,
            Some("fail") => Self::Fail,
            Some("info") => Self::Info,
            Some(other) => {
                return Err(Fault::at(
                    form,
                    format!("`:type :{other}`: expected one of :invoke, :ok, :fail, :info"),
                ));
            }
            None => return Err(Fault::at(form, "`:type` must be one of :invoke, :ok, :fail, :info")),
        })
    }
}

impl<'f> Event<'f> {
    /// Parses the map of an event. Returns `None` for events of the nemesis (Jepsen's fault injector).
    pub fn read(form: &'f Form<'f>) -> Result<Option<Self>, Fault> {
        let Element::Map(pairs) = &form.what else {
            return Err(Fault::at(
                form,
                "a history is made of maps like {:process 0, :type :invoke, :f :read}",
            ));
        };
        let [process, stage, function, value, key, time, notes] = fields(pairs)?;
        let process = match process.map(|it| &it.what) {
            None | Some(Element::Nil) => None,
            Some(name) if is_nemesis(name) => return Ok(None),
            Some(Element::Keyword(name) | Element::Text(name)) => Some(Cow::Borrowed(&**name)),
            Some(Element::Int(number)) => Some(Cow::Owned(number.to_string())),
            Some(_) => return Err(Fault::at(form, "`:process` must be a number or a name")),
        };
        let stage = Stage::of(stage.ok_or_else(|| Fault::at(form, "the event has no :type"))?)?;
        let time = time.map(Time::read).transpose()?.flatten();
        let notes = notes.map(Notes::read).transpose()?.unwrap_or_default();
        let function = match function {
            None => None,
            Some(it) => {
                Some(it.what.word().ok_or_else(|| Fault::at(it, "`:f` must be a keyword, such as :read"))?)
            }
        };
        let process = notes.client.map(Cow::Borrowed).or(process);
        Ok(Some(Self { process, stage, function, value, key, time, notes }))
    }
}

/// The fields of an event that are read. Others, such as `:index`, `:error` and `:node`, are ignored.
const FIELDS: [&str; 7] = ["process", "type", "f", "value", "key", "time", "distlab"];

/// Returns the values of [`FIELDS`]. A repeated field is an error, since it may be what is left of another event.
fn fields<'f>(pairs: &'f [(Form<'f>, Form<'f>)]) -> Result<[Option<&'f Form<'f>>; 7], Fault> {
    let mut values = [None; 7];
    for (name, value) in pairs {
        if let Some(index) = FIELDS.iter().position(|field| name.what.word() == Some(*field))
            && values[index].replace(value).is_some()
        {
            return Err(Fault::at(name, format!("the event has the field :{} twice", FIELDS[index])));
        }
    }
    Ok(values)
}

/// Returns `true` if a process is Jepsen's fault injector, whose events are not operations.
pub(super) fn is_nemesis(process: &Element<'_>) -> bool {
    matches!(process.word(), Some("nemesis" | ":nemesis"))
}

impl<'f> Notes<'f> {
    fn read(form: &'f Form<'f>) -> Result<Self, Fault> {
        let Element::Map(pairs) = &form.what else {
            return Err(Fault::at(form, "`:distlab` must be a map"));
        };
        let mut notes = Self { given: true, ..Self::default() };
        for (name, it) in pairs {
            match name.what.word() {
                Some("key") => notes.key = Some(it),
                Some("argument") => notes.argument = Some(it),
                Some("result") => notes.result = Some(it),
                Some("initial") => notes.initial = Some(it),
                Some("status") => notes.stage = Some(Stage::of(it)?),
                Some("question") => notes.question = it.what == Element::Bool(true),
                Some("past") => notes.past = it.what == Element::Bool(true),
                Some("together") => notes.together = it.what == Element::Bool(true),
                Some("client") => notes.client = it.what.word(),
                _ => {
                    return Err(Fault::at(name, "`:distlab` has a field that this version does not support"));
                }
            }
        }
        Ok(notes)
    }
}

impl Time {
    /// Upper bound on times given in seconds, so that they fit into an `i64` as nanoseconds.
    pub const MAX_SECONDS: u64 = 9_000_000_000;

    /// Parses a time. A number in quotes means the same as that number does in JSON.
    fn read(form: &Form<'_>) -> Result<Option<Self>, Fault> {
        let invalid = |got: &str| {
            Fault::at(form, format!("`:time` must be integer nanoseconds, or seconds with a fraction{got}"))
        };
        let text = match &form.what {
            Element::Nil => return Ok(None),
            Element::Int(time) => return Ok(Some(Self::Integer(*time))),
            Element::Text(text) | Element::Number(text) => text.trim(),
            _ => return Err(invalid("")),
        };
        match (&form.what, number::number(text), text.parse::<f64>()) {
            (Element::Text(_), Value::Int(time), _) => Ok(Some(Self::Integer(time))),
            (_, _, Ok(seconds)) if seconds.abs() < Self::MAX_SECONDS as f64 => {
                Ok(Some(Self::Nanoseconds((seconds * 1e9).round() as i64)))
            }
            _ => Err(invalid(&format!(" (got {text:.40})"))),
        }
    }

    /// Returns the time in nanoseconds. `in_seconds` is whether the integers of the log count seconds.
    pub fn nanoseconds(self, in_seconds: bool) -> i64 {
        match self {
            Self::Integer(seconds) if in_seconds => seconds.saturating_mul(1_000_000_000),
            Self::Integer(time) | Self::Nanoseconds(time) => time,
        }
    }
}
