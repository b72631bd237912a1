//! Reads the histories of Jepsen, Knossos, Elle, Maelstrom and Porcupine, which have one map for each event.
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3}
//! {:process 0, :type :ok,     :f :write, :value 3}
//! {:process 1, :type :ok, :f :txn, :value [[:append :x 1] [:r :y [2 3]]]}
//! ```
//!
//! The input is a sequence of maps, a vector of maps, or Jepsen's tab-separated `history.txt`. The order of
//! the log is the order of the events, regardless of their timestamps. `pairs.rs` pairs them, and
//! a completion must repeat the key and the argument of its invocation. Events of the nemesis are skipped.
//!
//! - A value that is a list of accesses (`[:r k v]`, `[:w k v]`, `[:append k v]`) is a transaction,
//!   regardless of `:f`.
//! - A key is either in the field `:key` or part of the value, as `[key value]`: see `keys.rs`.
//! - A `:drain` is expanded into dequeues, of which the last finds the queue empty: see `drains.rs`.
//! - All times of a log have one unit: seconds if any has a fraction, and otherwise nanoseconds.
use distlab_sim::{Outcome, Value};

use super::drains::{QueueOp, Queues};
use super::edn::{Element, Form};
use super::event::{Clock, Event, Stage, Time};
use super::keys::{self, Evidence};
use super::pairs::{Pairing, for_each_event};
use super::{Fault, ParseError, SKIPPED, Tally, Timed, Times, UNTIMED};
use crate::consistency::history::{Access, Builder, Kind, Malformed, NULL, number};

/// Options for interpreting a log.
#[derive(Clone, Debug, Default)]
pub struct ReadOptions {
    /// Whether a read of `nil` has an unknown result, as in Knossos, rather than the result null.
    pub nil_is_unknown: bool,
    /// Whether values have the form `[key value]`. If `None`, this is inferred from the log.
    pub keyed: Option<bool>,
    /// The initial value of the registers. If `None`, it is the value that the log records, or else null.
    pub initial: Option<Value>,
}

/// Parses a log into a history.
pub fn read(text: &str, reading: &ReadOptions) -> Result<Timed, ParseError> {
    read_with_warnings(text, reading).map(|(timed, _)| timed)
}

/// Parses a log like [`read`], and also returns a warning for each kind of line that was skipped, and for each
/// kind of field that had to be assumed.
pub fn read_with_warnings(text: &str, reading: &ReadOptions) -> Result<(Timed, Vec<Fault>), ParseError> {
    let mut log = Log::new(reading);
    let skipped = for_each_event(text, |form| log.event(&form))?;
    let mut warnings = log.warnings();
    warnings.extend(skipped.warning(SKIPPED));
    match log.finish() {
        Ok(timed) => Ok((timed, warnings)),
        Err(Unfinished::Fault(fault)) => Err(fault.in_text(text)),
        Err(Unfinished::Malformed(error)) => Err(error.into()),
    }
}

/// An error that is detected only after all events of a log have been read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unfinished {
    /// An event is invalid or ambiguous.
    Fault(Fault),
    /// The events do not form a well-formed history.
    Malformed(Malformed),
}

/// An operation that is being assembled from its events.
struct Op {
    process: u32,
    kind: Kind,
    /// The kind interned under the literal name in `:f`, without resolving synonyms.
    word: Kind,
    given: Payload,
    /// Whether the first event has the field `:value`.
    has_value: bool,
    returned: Payload,
    argument: Option<u32>,
    result: Option<u32>,
    accesses: Vec<(u32, Access)>,
    status: Outcome,
    question: bool,
    past: bool,
    /// The logical time of the invocation: the number of events so far.
    invoked: i64,
    completed: Option<i64>,
    /// The times of the invocation and the completion. An `:info` has one only if its event states it.
    times: (Time, Option<Time>),
    /// The byte offsets of the invocation and the completion.
    at: (usize, usize),
    drain: Option<Drain>,
}

/// A `:drain` operation, which dequeues until the queue is empty.
#[derive(Clone, Copy)]
struct Drain {
    /// Whether its elements are a list, and not a set.
    is_ordered: bool,
}

/// The `:value` of an event, split into key and value if that is already possible.
#[derive(Clone, Copy, Default)]
struct Payload {
    key: u32,
    value: u32,
    /// Whether `value` may still turn out to be a pair `[key value]`. That is decided once the whole log has
    /// been read.
    is_undecided: bool,
    /// The second item, if `value` is a pair that begins with the event's `:key`.
    after_key: Option<u32>,
}

/// Builds a history from the events of a log, one event at a time.
pub struct Log {
    reading: ReadOptions,
    builder: Builder,
    initial: Option<u32>,
    ops: Vec<Op>,
    pairing: Pairing,
    words: Vec<(String, Kind, Kind)>,
    evidence: Evidence,
    events: i64,
    clock: Clock,
    /// Whether all values of events with a `:key` repeat it, as `[key value]`.
    repeats_keys: bool,
    /// The events without a `:time`.
    untimed: Tally,
    /// The completions of operations that lack their argument or their result.
    valueless: Tally,
}

impl Log {
    /// Creates an empty log.
    pub fn new(reading: &ReadOptions) -> Self {
        Self {
            reading: reading.clone(),
            builder: Builder::default(),
            initial: None,
            ops: vec![],
            pairing: Pairing::default(),
            words: vec![],
            evidence: Evidence::default(),
            events: 0,
            clock: Clock::default(),
            repeats_keys: true,
            untimed: Tally::default(),
            valueless: Tally::default(),
        }
    }

    /// Returns a warning for each kind of field that the events so far lack, and that had to be assumed.
    pub fn warnings(&self) -> Vec<Fault> {
        let valueless = "this event has no :value, so the value that was read or written is taken to be nil";
        let untimed = self.clock.now.and_then(|_| self.untimed.warning(UNTIMED));
        untimed.into_iter().chain(self.valueless.warning(valueless)).collect()
    }

    /// Adds the next event.
    pub fn event(&mut self, form: &Form<'_>) -> Result<(), Fault> {
        let Some(event) = Event::read(form)? else { return Ok(()) };
        self.events += i64::from(!event.notes.together);
        self.clock.advance(event.time, form.at);
        if event.time.is_none() && event.stage != Stage::Info {
            self.untimed.add(form.at);
        }
        let index = self.pairing.operation_of(&event, form.at)?;
        if index == self.ops.len() {
            self.begin(&event, form)?;
        }
        if event.stage == Stage::Invoke { Ok(()) } else { self.complete(index, &event, form) }
    }

    /// Returns the kind for a function name, with and without resolving synonyms.
    fn word(&mut self, word: &str) -> (Kind, Kind) {
        if let Some((_, kind, exactly)) = self.words.iter().find(|(known, ..)| known == word) {
            return (*kind, *exactly);
        }
        let found = (self.builder.kind(word), self.builder.kind_exactly(word));
        self.words.push((word.to_owned(), found.0, found.1));
        found
    }

    fn begin(&mut self, event: &Event<'_>, form: &Form<'_>) -> Result<(), Fault> {
        let transactional = event.value.is_some_and(is_transaction);
        let function = match event.function {
            Some(function) => function,
            None if transactional => "txn",
            None => return Err(Fault::at(form, "the event has no :f")),
        };
        let (mut kind, word) = self.word(function);
        let drain = (function == "drain" && !transactional).then_some(Drain { is_ordered: true });
        if transactional || drain.is_some() {
            kind = if transactional { Kind::TXN } else { Kind::DEQUEUE };
        }
        // An operation without a process gets a process of its own, so only real-time order constrains it.
        let process = match &event.process {
            Some(name) => self.builder.process(name),
            None => self.builder.process(&format!("t{}", self.ops.len())),
        };
        let mut op = Op {
            process,
            kind,
            word,
            given: Payload::default(),
            has_value: event.value.is_some(),
            returned: Payload::default(),
            argument: None,
            result: None,
            accesses: vec![],
            status: Outcome::Info,
            question: event.notes.question,
            past: event.notes.past,
            invoked: self.events,
            completed: None,
            times: (self.time(), None),
            at: (form.at, form.at),
            drain,
        };
        let completed_only = event.stage != Stage::Invoke;
        if kind == Kind::TXN {
            if completed_only && event.value.is_none() {
                return Err(Fault::at(form, "the transaction has no :value"));
            }
            op.accesses = self.accesses(event.value, false)?;
        } else {
            op.given = self.payload(event, kind);
            if op.given.is_undecided {
                let value = self.builder.value_of(op.given.value);
                self.evidence.see(kind, value, completed_only, form.at);
            }
            op.argument = event.notes.argument.map(|it| self.number(it));
        }
        if let Some(initial) = event.notes.initial {
            let initial = self.number(initial);
            if self.initial.is_some_and(|it| it != initial) {
                return Err(Fault::at(form, "the initial value differs from that of an earlier event"));
            }
            self.initial = Some(initial);
        }
        self.ops.push(op);
        Ok(())
    }

    fn complete(&mut self, index: usize, event: &Event<'_>, form: &Form<'_>) -> Result<(), Fault> {
        let transactional = event.value.is_some_and(is_transaction);
        let status = event.notes.stage.unwrap_or(event.stage).outcome();
        let Op { kind, given, has_value, .. } = self.ops[index];
        let was_txn = kind == Kind::TXN;
        // A log that omits every nil has no :value in the invocation of a read either.
        let lacks_result = has_value && status == Outcome::Ok && (was_txn || keys::has_no_argument(kind));
        let stores = matches!(kind, Kind::WRITE | Kind::CAS | Kind::APPEND | Kind::ENQUEUE);
        if event.value.is_none() && (lacks_result || stores && !has_value && status != Outcome::Fail) {
            self.valueless.add(form.at);
        }
        let is_unnamed_txn = was_txn && self.ops[index].word == Kind::TXN && !transactional;
        if is_unnamed_txn && event.function.is_some_and(|function| self.word(function).0 != Kind::TXN) {
            return Err(Fault::at(form, "the event completes no transaction, but its process invoked one"));
        }
        if transactional && !was_txn && given.value != NULL {
            return Err(Fault::at(
                form,
                "the event completes a transaction, which its process did not invoke",
            ));
        }
        if was_txn && status == Outcome::Ok && event.value.is_some() || transactional {
            let accesses = self.accesses(event.value, status == Outcome::Ok)?;
            self.ops[index]
                .complete_accesses(accesses, status)
                .map_err(|problem| Fault::at(form, problem))?;
        }
        let returned = if was_txn || transactional { Payload::default() } else { self.payload(event, kind) };
        let result = event.notes.result.map(|it| self.number(it));
        let time = (status != Outcome::Info || event.time.is_some()).then(|| self.time());
        let op = &mut self.ops[index];
        op.status = status;
        op.completed = Some(self.events);
        (op.times.1, op.at.1) = (time, form.at);
        (op.returned, op.result) = (returned, result);
        op.drain = op.drain.map(|_| Drain { is_ordered: !event.value.is_some_and(ends_with_set) });
        Ok(())
    }

    fn time(&self) -> Time {
        self.clock.now.unwrap_or(Time::Nanoseconds(self.events))
    }

    fn number(&mut self, form: &Form<'_>) -> u32 {
        self.builder.value(plain(&form.what))
    }

    /// Returns the value of an event, and its key if that is known.
    fn payload(&mut self, event: &Event<'_>, kind: Kind) -> Payload {
        let named = event.key.or(event.notes.key);
        let is_decided = event.notes.given || named.is_some() || self.reading.keyed.is_some();
        let mut parted = match event.value.map(|it| &it.what) {
            Some(Element::Tuple(pair)) => Some((&pair.0, &pair.1)),
            Some(Element::List(items)) if items.len() == 2 && is_decided => {
                let is_keyed = match named {
                    Some(key) => plain(&key.what) == plain(&items[0].what),
                    None => !event.notes.given && self.reading.keyed == Some(true),
                };
                is_keyed.then(|| (&items[0], &items[1]))
            }
            _ => None,
        };
        // Beside a `:key`, a list may begin with that key by chance. The rest of the log decides.
        let mut after_key = None;
        if event.key.is_some()
            && !event.notes.given
            && let Some(value) = event.value.filter(|it| !matches!(it.what, Element::Nil | Element::Tuple(_)))
        {
            let rest = parted.take().map(|(_, rest)| rest);
            let rest = rest.filter(|rest| kind != Kind::CAS || matches!(rest.what, Element::List(_)));
            let may_be_error =
                matches!(event.stage, Stage::Fail | Stage::Info) || matches!(value.what, Element::Bool(_));
            self.repeats_keys &= rest.is_some() || may_be_error;
            after_key = rest.map(|rest| self.number(rest));
        }
        let (key, value) = parted.unzip();
        let key = key.or(named).map_or(NULL, |it| self.number(it));
        let value = value.or(event.value).map_or(NULL, |it| self.number(it));
        Payload { key, value, is_undecided: !is_decided && parted.is_none(), after_key }
    }

    fn accesses(&mut self, value: Option<&Form<'_>>, complete: bool) -> Result<Vec<(u32, Access)>, Fault> {
        let Some(value) = value else { return Ok(vec![]) };
        let items = match &value.what {
            Element::List(items) => items,
            Element::Nil => return Ok(vec![]),
            _ => {
                return Err(Fault::at(value, "a transaction must be a list of accesses like [:r key value]"));
            }
        };
        let mut accesses = Vec::with_capacity(items.len());
        for item in items {
            accesses.push(self.access(item, complete)?);
        }
        Ok(accesses)
    }

    fn access(&mut self, form: &Form<'_>, complete: bool) -> Result<(u32, Access), Fault> {
        let Element::List(parts) = &form.what else {
            return Err(Fault::at(
                form,
                "an access must be [:r key value], [:w key value] or [:append key value]",
            ));
        };
        let (function, key, value) = match parts.as_slice() {
            [function, key, value] => (function, key, Some(&value.what)),
            [function, key] => (function, key, None),
            _ => return Err(Fault::at(form, "an access must have a function, a key and a value")),
        };
        let key = self.number(key);
        let unknown = !complete || self.reading.nil_is_unknown;
        let access = match (function.what.word().unwrap_or_default(), value) {
            ("r" | "read", None) => Access::ReadUnknown,
            ("r" | "read", Some(Element::Nil)) if unknown => Access::ReadUnknown,
            ("r" | "read", Some(Element::List(elements) | Element::Set(elements))) => {
                let elements: Vec<u32> = elements.iter().map(|it| self.number(it)).collect();
                Access::ReadList(self.builder.list(elements))
            }
            ("r" | "read", Some(value)) => Access::Read(self.builder.value(plain(value))),
            ("w" | "write", Some(value)) => Access::Write(self.builder.value(plain(value))),
            ("append", Some(value)) => Access::Append(self.builder.value(plain(value))),
            _ => return Err(Fault::at(function, "an access must be :r, :w or :append (or :read, :write)")),
        };
        Ok((key, access))
    }

    /// Returns the history, or an error if the log is ambiguous or malformed.
    pub fn finish(mut self) -> Result<Timed, Unfinished> {
        let in_seconds = self.clock.counts_seconds().map_err(Unfinished::Fault)?;
        let keyed = match self.reading.keyed {
            Some(keyed) => keyed,
            None => self.evidence.is_keyed().map_err(Unfinished::Fault)?,
        };
        if let Some(initial) = self.reading.initial.take() {
            self.builder.initial(initial);
        } else if let Some(initial) = self.initial {
            let initial = self.builder.value_of(initial).clone();
            self.builder.initial(initial);
        }
        let repeats_keys = self.reading.keyed.unwrap_or(self.repeats_keys);
        for op in &mut self.ops {
            op.separate_key(&mut self.builder, keyed, repeats_keys).map_err(Unfinished::Fault)?;
        }
        let queues = make_room_for_drains(&mut self.ops, &self.builder);
        let (times, words, questions, past) = (vec![], vec![], vec![], vec![]);
        let mut rows = Rows { builder: self.builder, times, words, questions, past, in_seconds };
        for op in self.ops {
            match op.drain {
                Some(drain) => rows.add_drain(&op, drain, &queues).map_err(Unfinished::Fault)?,
                None => rows.add(op, self.reading.nil_is_unknown),
            }
        }
        let history = rows.builder.finish().map_err(Unfinished::Malformed)?;
        let times = if self.clock.now.is_some() {
            Times::nanoseconds(rows.times)
        } else {
            Times::counted(rows.times)
        };
        Ok(Timed { history, times, words: rows.words, questions: rows.questions, past: rows.past })
    }
}

impl Op {
    /// Replaces the accesses of the invocation by those of the completion, which must be the same, in any order.
    /// An invocation may omit its accesses or the values to write, and a completion that is not `ok` some accesses.
    fn complete_accesses(
        &mut self,
        completed: Vec<(u32, Access)>,
        status: Outcome,
    ) -> Result<(), &'static str> {
        let is_open =
            |(_, access): &(u32, Access)| matches!(access, Access::Write(NULL) | Access::Append(NULL));
        let has_values = !self.accesses.iter().any(is_open);
        let shapes = |accesses: &[(u32, Access)]| {
            let shape = |&(key, access): &(u32, Access)| match access {
                Access::Write(value) => (key, 1, if has_values { value } else { NULL }),
                Access::Append(value) => (key, 2, if has_values { value } else { NULL }),
                _ => (key, 0, NULL),
            };
            let mut shapes: Vec<(u32, u8, u32)> = accesses.iter().map(shape).collect();
            shapes.sort_unstable();
            shapes
        };
        let (invoked, returned) = (shapes(&self.accesses), shapes(&completed));
        self.kind = Kind::TXN;
        if invoked.is_empty() || invoked == returned {
            self.accesses = completed;
        } else if status == Outcome::Ok || returned.iter().any(|shape| invoked.binary_search(shape).is_err())
        {
            return Err("the completion must repeat the keys and the written values of its invocation");
        }
        Ok(())
    }

    /// Moves the key out of the values, and checks that the completion repeats the invocation.
    fn separate_key(&mut self, builder: &mut Builder, keyed: bool, repeats_keys: bool) -> Result<(), Fault> {
        for payload in [&mut self.given, &mut self.returned] {
            if payload.is_undecided && keyed {
                (payload.key, payload.value) = keys::part(builder.values(), payload.value);
            } else if let Some(value) = payload.after_key.filter(|_| repeats_keys) {
                payload.value = value;
            }
        }
        let (given, returned) = (self.given, self.returned);
        let is_ok = self.status == Outcome::Ok;
        // The value of a completion that is not `ok` may be an error.
        let differ = |one: u32, other: u32| {
            let is_integer = |value| matches!(builder.value_of(value), Value::Int(_));
            one != other && one != NULL && other != NULL && (is_ok || is_integer(one) && is_integer(other))
        };
        let is_argument = match (self.kind, builder.value_of(returned.value)) {
            (Kind::WRITE, Value::Text(text)) => !text.eq_ignore_ascii_case("ok"),
            (Kind::WRITE, value) => *value != Value::Bool(true),
            (Kind::CAS | Kind::TRANSFER, value) => matches!(value, Value::List(_)),
            _ => false,
        };
        let (noun, one, other) = if differ(given.key, returned.key) {
            ("key", given.key, returned.key)
        } else if is_argument && differ(given.value, returned.value) {
            ("value", given.value, returned.value)
        } else {
            self.given.key = if given.key == NULL { returned.key } else { given.key };
            return Ok(());
        };
        let [one, other] = [one, other].map(|value| number::format(builder.value_of(value)));
        let problem =
            format!("the completion has the {noun} {other:.100}, but its invocation has {one:.100}");
        Err(Fault { at: self.at.1, problem })
    }
}

/// Spreads the positions of all events, so that the dequeues of any drain fit between two of them. Returns the
/// events of each queue, or nothing if there is no drain.
fn make_room_for_drains(ops: &mut [Op], builder: &Builder) -> Queues {
    let length = |op: &Op| match builder.value_of(op.returned.value) {
        Value::List(elements) => elements.len() as i64,
        _ => 0,
    };
    let Some(longest) = ops.iter().filter(|op| op.drain.is_some()).map(length).max() else {
        return Queues::default();
    };
    let stride = 2 * longest + 4;
    for op in ops.iter_mut() {
        (op.invoked, op.completed) = (op.invoked * stride, op.completed.map(|end| end * stride));
    }
    Queues::new(ops.iter().map(|op| QueueOp {
        kind: op.kind,
        key: op.given.key,
        argument: op.given.value,
        status: op.status,
        interval: (op.invoked, op.completed.unwrap_or(i64::MAX)),
    }))
}

/// Converts assembled operations into the rows of a history.
struct Rows {
    builder: Builder,
    times: Vec<(i64, Option<i64>)>,
    words: Vec<Kind>,
    questions: Vec<bool>,
    past: Vec<bool>,
    /// Whether integer times count seconds.
    in_seconds: bool,
}

impl Rows {
    fn note(&mut self, op: &Op, word: Kind) {
        let nanoseconds = |time: Time| time.nanoseconds(self.in_seconds);
        self.times.push((nanoseconds(op.times.0), op.times.1.map(nanoseconds)));
        self.words.push(word);
        self.questions.push(op.question);
        self.past.push(op.past);
    }

    fn add(&mut self, op: Op, nil_is_unknown: bool) {
        let (key, given, returned) = (op.given.key, op.given.value, op.returned.value);
        let ok = op.status == Outcome::Ok;
        let argument = match op.kind {
            kind if keys::has_no_argument(kind) => NULL,
            Kind::WRITE if ok && given == NULL => returned, // The client chose the value after the invocation.
            _ => given,
        };
        let result = match op.kind {
            _ if !ok => NULL,
            kind if completes_with_result(kind) => returned,
            Kind::WRITE => NULL,
            _ if returned == given => NULL, // A completion without a result repeats the argument.
            _ => returned,
        };
        let (argument, result) = (op.argument.unwrap_or(argument), op.result.unwrap_or(result));
        let is_unknown_read = nil_is_unknown && op.kind == Kind::READ && result == NULL && ok;
        let status = if is_unknown_read { Outcome::Fail } else { op.status };
        self.note(&op, op.word);
        if op.kind == Kind::TXN {
            self.builder.push_txn(op.process, op.accesses, status, op.invoked, op.completed);
        } else {
            self.builder.push(op.process, op.kind, key, argument, result, status, op.invoked, op.completed);
        }
    }

    /// Expands a drain into dequeues. Those that overlap get processes of their own.
    fn add_drain(&mut self, op: &Op, drain: Drain, queues: &Queues) -> Result<(), Fault> {
        let refuse = |problem: &str| Err(Fault { at: op.at.0, problem: problem.to_owned() });
        let elements = match (op.status, self.builder.value_of(op.returned.value)) {
            (Outcome::Fail, _) => return Ok(()),
            (Outcome::Ok, Value::List(elements)) => elements.to_vec(),
            (Outcome::Ok, Value::Null) => vec![],
            _ => return refuse("the result of this :drain is unknown, so the queue cannot be checked"),
        };
        let key = op.given.key;
        if key == NULL && queues.are_keyed() {
            return refuse("this :drain names no queue, but the enqueues do");
        }
        let elements: Vec<_> = elements.into_iter().map(|element| self.builder.value(element)).collect();
        let interval = (op.invoked, op.completed.unwrap_or(op.invoked));
        let placement = queues.place(key, interval, &elements, drain.is_ordered);
        let results = elements.into_iter().chain([NULL]);
        for (index, (result, (begin, end))) in results.zip(placement.intervals).enumerate() {
            let process = if placement.is_sequential {
                op.process
            } else {
                let name = format!("{}/drain{index}", self.builder.process_name(op.process));
                self.builder.process(&name)
            };
            self.note(op, Kind::DEQUEUE);
            self.builder.push(process, Kind::DEQUEUE, key, NULL, result, op.status, begin, Some(end));
        }
        Ok(())
    }
}

/// Returns `true` if the value is a set, or a key with a set.
fn ends_with_set(value: &Form<'_>) -> bool {
    let last = match &value.what {
        Element::Tuple(pair) => &pair.1,
        Element::List(items) if items.len() == 2 => &items[1],
        _ => value,
    };
    matches!(last.what, Element::Set(_))
}

/// Returns `true` if the value of a completion is always the result, even when it equals the argument.
fn completes_with_result(kind: Kind) -> bool {
    keys::has_no_argument(kind) || matches!(kind, Kind::SCAN | Kind::SWAP)
}

/// Returns `true` if the value is a non-empty list of accesses.
fn is_transaction(value: &Form<'_>) -> bool {
    let is_access = |it: &Form<'_>| match &it.what {
        Element::List(parts) if matches!(parts.len(), 2 | 3) => match &parts[0].what {
            Element::Keyword(it) | Element::Text(it) => {
                matches!(&**it, "r" | "w" | "append" | "read" | "write")
            }
            _ => false,
        },
        _ => false,
    };
    matches!(&value.what, Element::List(items) if !items.is_empty() && items.iter().all(is_access))
}

/// Converts EDN to a [`Value`]. Sets become sorted lists, and maps sorted lists of pairs, so that equal
/// collections give equal values.
fn plain(what: &Element<'_>) -> Value {
    match what {
        Element::Nil => Value::Null,
        Element::Bool(it) => Value::Bool(*it),
        Element::Int(it) => Value::Int(*it),
        Element::Number(it) => number::number(it),
        Element::Text(it) | Element::Keyword(it) => Value::from(&**it),
        Element::List(items) => items.iter().map(|it| plain(&it.what)).collect(),
        Element::Tuple(pair) => [&pair.0, &pair.1].map(|it| plain(&it.what)).into_iter().collect(),
        Element::Set(items) => {
            let mut items: Vec<Value> = items.iter().map(|it| plain(&it.what)).collect();
            items.sort();
            items.into_iter().collect()
        }
        Element::Map(pairs) => {
            let pair = |(key, value): &(Form<'_>, Form<'_>)| {
                [plain(&key.what), plain(&value.what)].into_iter().collect()
            };
            let mut pairs: Vec<Value> = pairs.iter().map(pair).collect();
            pairs.sort();
            pairs.into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn described(text: &str) -> Vec<String> {
        let history = read(text, &ReadOptions::default()).unwrap().history;
        (0..history.len()).map(|row| history.describe(row)).collect()
    }

    #[test]
    fn knossos_register_log_is_parsed() {
        let log = "{:process 0, :type :invoke, :f :write, :value 3}
            {:process 1, :type :invoke, :f :cas, :value [3 4]}
            {:process :nemesis, :type :info, :f :start}
            {:process 0, :type :ok, :f :write, :value 3}
            {:process 2, :type :invoke, :f :read, :value nil}
            {:process 2, :type :ok, :f :read, :value 3}
            {:process 1, :type :info, :f :cas, :value [3 4], :error :timeout}
            {:process 2, :type :invoke, :f :write, :value 9}
            {:process 2, :type :fail, :f :write, :value 9}
            {:process 3, :type :invoke, :f :read}";
        let wanted = [
            "0: write(3)",
            "1: cas([3, 4]) unknown",
            "2: read() -> 3",
            "2: write(9) failed",
            "3: read() unknown",
        ];
        assert_eq!(described(log), wanted);
        assert_eq!(described(&format!("[{log}]")), wanted);
        let history = read(log, &ReadOptions::default()).unwrap().history;
        assert!(history.precedes(0, 2) && !history.precedes(0, 1));
    }

    #[test]
    fn elle_transactions_are_parsed() {
        let text = "[{:type :invoke, :value [[:append :x 1] [:r :y nil] [:r :x nil]]}
            {:type :ok, :value [[:append :x 1] [:r :y nil] [:r :x [1]]]}
            {:index 3, :time 2000000000, :type :invoke, :process 4, :f :txn, :value [[:w 5 1] [:r 5 nil]]}
            {:time 3000000000, :type :info, :process 4, :f :txn, :value [[:w 5 1] [:r 5 nil]]}]";
        let timed = read(text, &ReadOptions::default()).unwrap();
        assert_eq!(
            described(text),
            ["t0: txn[append(x, 1) r(y, null) r(x, [1])]", "4: txn[w(5, 1) r(5, ?)] unknown"]
        );
        assert_eq!(timed.times.invoked[1], 2.0);
        assert_eq!(timed.times.completed[1], 3.0);
    }

    #[test]
    fn independent_tuples_give_keys() {
        let text = "{:process 0, :type :invoke, :f :read, :value #jepsen.independent.Tuple [7 nil]}
            {:process 0, :type :ok, :f :read, :value #jepsen.independent.Tuple [7 1]}";
        assert_eq!(described(text), ["0: read(7) -> 1"]);
    }

    #[test]
    fn errors_name_line_and_column() {
        for (text, location, part) in [
            ("{:process 0 :type :maybe :f :read}", "line 1, column 1", ":invoke, :ok, :fail, :info"),
            ("\n 5", "line 2, column 2", "made of maps"),
            (
                "{:process 0 :type :invoke :f :read}\n{:process 0 :type :invoke :f :read}",
                "line 2",
                "has not completed",
            ),
            ("{:type :ok :f :txn :value [[:x 1 2]]}", "column 29", ":r, :w or :append"),
            (
                "{:process 0 :type :invoke :f :read}{:process 0 :type :ok :f :write}",
                "column 36",
                "did not invoke",
            ),
        ] {
            let error = read(text, &ReadOptions::default()).unwrap_err().to_string();
            assert!(error.contains(location) && error.contains(part), "{text}: {error}");
        }
    }

    #[test]
    fn keyed_logs_are_detected_from_the_arguments_of_reads() {
        let keyed = "{:process 0 :type :invoke :f :write :value [7 1]} {:process 0 :type :ok :f :write :value [7 1]}
            {:process 1 :type :invoke :f :cas :value [7 [1 2]]} {:process 1 :type :ok :f :cas :value [7 [1 2]]}
            {:process 0 :type :invoke :f :read :value [7 nil]} {:process 0 :type :ok :f :read :value [7 2]}";
        assert_eq!(described(keyed), ["0: write(7, 1)", "1: cas(7, [1, 2]) -> null", "0: read(7) -> 2"]);
        let plain = keyed.replace("[7 nil]", "nil").replace("[7 [1 2]]", "[7 2]");
        assert_eq!(described(&plain)[0], "0: write([7, 1])");
        let both = keyed.replace("[7 [1 2]]", "[7 2]");
        let error = read(&both, &ReadOptions::default()).unwrap_err().to_string();
        assert!(error.contains("line 3") && error.contains("keyed="), "{error}");
        let bare = "{:process 0 :type :ok :f :read :value [7 1]}";
        assert!(read(bare, &ReadOptions::default()).is_err());
        for (keyed, wanted) in [(true, "0: read(7) -> 1"), (false, "0: read() -> [7, 1]")] {
            let history =
                read(bare, &ReadOptions { keyed: Some(keyed), ..ReadOptions::default() }).unwrap().history;
            assert_eq!(history.describe(0), wanted);
        }
    }

    #[test]
    fn key_field_gives_the_key() {
        let text = r#"{:process 0, :type :invoke, :f :get, :key "0", :value nil}
            {:process 0, :type :ok, :f :get, :key "0", :value "x 0"}"#;
        assert_eq!(described(text), ["0: read(0) -> x 0"]);
    }

    #[test]
    fn events_without_a_process_are_paired() {
        let text = "{:type :invoke :value [[:w :x 1]]} {:type :fail :value [[:w :x 1]]}
            {:type :invoke :f :read :value [[:read :x nil]]} {:type :ok :f :read :value [[:read :x 1]]}";
        assert_eq!(described(text), ["t0: txn[w(x, 1)] aborted", "t1: txn[r(x, 1)]"]);
    }

    #[test]
    fn drain_is_expanded_into_dequeues() {
        let text = "{:process 0 :type :invoke :f :drain} {:process 0 :type :ok :f :drain :value [1 2]}";
        let history = read(text, &ReadOptions::default()).unwrap().history;
        assert_eq!(history.describe(1), "0: dequeue() -> 2");
        assert!(history.precedes(0, 1));
        assert_eq!(history.describe(2), "0: dequeue() -> null");
        let shared = format!(
            "{{:process 1 :type :invoke :f :drain}} {text} {{:process 1 :type :ok :f :drain :value [3]}}"
        );
        let history = read(&shared, &ReadOptions::default()).unwrap().history;
        assert!(!history.precedes(0, 1) && !history.precedes(0, 2) && history.precedes(2, 3));
        let lost = text.replace(":ok", ":info");
        assert!(read(&lost, &ReadOptions::default()).unwrap_err().to_string().contains("drain"));
    }

    #[test]
    fn transfer_maps_become_lists_and_balances_are_sorted() {
        let text = "{:process 0 :type :invoke :f :transfer :value {:from 0 :to 1 :amount 5}}
            {:process 0 :type :ok :f :transfer :value {:from 0 :to 1 :amount 5}}
            {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value {1 15, 0 5}}";
        assert_eq!(described(text), ["0: transfer([0, 1, 5])", "0: read() -> [[0, 5], [1, 15]]"]);
    }

    #[test]
    fn nil_reads_can_be_treated_as_unknown() {
        let text = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value nil}";
        let unknown = ReadOptions { nil_is_unknown: true, ..ReadOptions::default() };
        assert_eq!(described(text), ["0: read() -> null"]);
        assert_eq!(read(text, &unknown).unwrap().history.describe(0), "0: read() failed");
    }

    #[test]
    fn log_order_overrides_timestamps() {
        let text = "{:process 0 :type :invoke :f :write :value 1 :time 9} {:process 0 :type :ok :f :write :value 1 :time -1}
            {:process 1 :type :invoke :f :read :time 5} {:process 1 :type :ok :f :read :value 1}";
        let timed = read(text, &ReadOptions::default()).unwrap();
        assert!(timed.history.precedes(0, 1));
        assert_eq!(timed.times.invoked, [9e-9, 5e-9]);
    }

    proptest! {
        #[test]
        fn reader_never_panics(events in prop::collection::vec((0_usize..5, 0_usize..5, 0_usize..9, 0_usize..11), 0..12)) {
            let mut text = String::new();
            for (process, stage, function, value) in events {
                let process = [":process 0", ":process \"a\"", "", ":process :b :key 1", ":process :nemesis"][process];
                let stage = ["invoke", "ok", "fail", "info", "invoke"][stage];
                let function = [":read", ":write", ":cas", ":txn", ":drain", ":transfer", ":own", ":dequeue", ":enqueue"][function];
                let value = ["nil", "1", "[1 nil]", "[1 [2 3]]", "[[:r 1 nil]]", "[]", "{:from 1}", "[1 2]", "#{[1]}", "#{1 2}", "[2 1 1]"][value];
                text += &format!("{{{process} :type :{stage} :f {function} :value {value}}}\n");
            }
            let _ = super::super::pairs::read(&text);
            for keyed in [None, Some(true), Some(false)] {
                let _ = read(&text, &ReadOptions { keyed, ..ReadOptions::default() });
            }
        }
    }
}
