//! The histories of Jepsen, Knossos, Elle, Maelstrom and Porcupine: events, one map each.
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3}
//! {:process 0, :type :ok,     :f :write, :value 3}
//! {:process 1, :type :ok, :f :txn, :value [[:append :x 1] [:r :y [2 3]]]}
//! ```
//!
//! One map after the other, or all of them in one vector; or Jepsen's `history.txt`, with process, type, function and
//! value between tabs. The order of the events is the order of the log, whatever their times are. A completion ends the
//! open operation of its process; one without a process ends the open operation that has none. A completion without an
//! invocation is an operation of its own instant, as in Elle's hand-written histories. The nemesis is left out.
//!
//! - A value that is a list of accesses (`[:r k v]`, `[:w k v]`, `[:append k v]`) is a transaction, whatever `:f` says.
//! - Keys have a field `:key`, or stand in the value, `[key value]`: see `keys.rs`.
//! - A `:drain` is the dequeues of what it returned, in their order.
use distlab_sim::{Outcome, Value};

use super::edn::{Form, Reader, What};
use super::event::{Event, Stage};
use super::keys::{self, Evidence};
use super::{Fault, Timed, Times, Unreadable, tabs};
use crate::consistency::history::{Access, Builder, Kind, Malformed, NULL, number};

/// How a log is to be understood where it does not say.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// Whether a read of `nil` says nothing, as in Knossos, rather than that nothing was there.
    pub nil_is_unknown: bool,
    /// Whether values are `[key value]`; none: as the log shows.
    pub keyed: Option<bool>,
    /// What registers hold before the first write; none: null, or what the log says.
    pub initial: Option<Value>,
}

/// Reads a history. O(length).
pub fn read(text: &str, reading: &Reading) -> Result<Timed, Unreadable> {
    let mut log = Log::new(reading);
    let placed = |fault: Fault| fault.in_text(text);
    if tabs::is_table(text) {
        tabs::read(text, |event| log.event(event))?;
    } else {
        let mut reader = Reader::new(text);
        if reader.enter_list()? {
            while let Some(form) = reader.next_item()? {
                log.event(&form).map_err(placed)?;
            }
        }
        while let Some(form) = reader.next()? {
            log.event(&form).map_err(placed)?;
        }
    }
    log.finish().map_err(|error| match error {
        Unfinished::Fault(fault) => placed(fault),
        Unfinished::Malformed(error) => error.into(),
    })
}

/// Why a log is no history, once all of it has been seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unfinished {
    /// An event cannot be understood.
    Fault(Fault),
    /// No history is like that.
    Malformed(Malformed),
}

/// An operation in the making.
struct Op {
    process: u32,
    kind: Kind,
    /// By what word exactly.
    word: Kind,
    given: Said,
    returned: Said,
    argument: Option<u32>,
    result: Option<u32>,
    accesses: Vec<(u32, Access)>,
    status: Outcome,
    question: bool,
    past: bool,
    /// Counted in events.
    invoked: i64,
    completed: Option<i64>,
    times: (i64, i64),
    drain: Option<Drain>,
}

/// An operation that empties a queue.
#[derive(Clone, Copy)]
struct Drain {
    /// Where it stands in the log.
    at: usize,
    /// Nothing else happened meanwhile: its dequeues have places of their own.
    undisturbed: bool,
}

/// A value that perhaps is `[key value]`.
#[derive(Clone, Copy, Default)]
struct Said {
    key: u32,
    value: u32,
    /// Nobody has said yet whether the value has a key.
    whole: bool,
}

/// Takes the events of a log, one after the other.
pub struct Log {
    reading: Reading,
    builder: Builder,
    initial: Option<u32>,
    ops: Vec<Op>,
    /// Of each process, the operation that is open.
    open: Vec<Option<usize>>,
    /// The open operation that has no process.
    nameless: Option<usize>,
    words: Vec<(String, Kind, Kind)>,
    evidence: Evidence,
    events: i64,
    /// The last time that the log gave.
    clock: Option<i64>,
}

impl Log {
    /// An empty log.
    pub fn new(reading: &Reading) -> Self {
        Self {
            reading: reading.clone(),
            builder: Builder::default(),
            initial: None,
            ops: vec![],
            open: vec![],
            nameless: None,
            words: vec![],
            evidence: Evidence::default(),
            events: 0,
            clock: None,
        }
    }

    /// The next event.
    pub fn event(&mut self, form: &Form<'_>) -> Result<(), Fault> {
        let Some(event) = Event::read(form)? else { return Ok(()) };
        self.events += i64::from(!event.notes.together);
        self.clock = event.time.or(self.clock);
        let process = event.process.as_deref().map(|name| self.builder.process(name) as usize);
        let open = match process {
            None => self.nameless.take(),
            Some(process) => {
                self.open.resize(self.open.len().max(process + 1), None);
                self.open[process].take()
            }
        };
        if event.stage != Stage::Invoke {
            let index = match open {
                Some(index) => index,
                None => self.begin(process, &event, form)?,
            };
            return self.complete(index, &event, form);
        }
        if open.is_some() {
            let who =
                event.process.map_or("an operation without a process".into(), |it| format!("process {it}"));
            return Err(Fault::at(form, format!("{who} begins while another one of it has not completed")));
        }
        let index = self.begin(process, &event, form)?;
        match process {
            Some(process) => self.open[process] = Some(index),
            None => self.nameless = Some(index),
        }
        Ok(())
    }

    /// The kind that a word means, and the one of exactly this name.
    fn word(&mut self, word: &str) -> (Kind, Kind) {
        if let Some((_, kind, exactly)) = self.words.iter().find(|(known, ..)| known == word) {
            return (*kind, *exactly);
        }
        let found = (self.builder.kind(word), self.builder.kind_exactly(word));
        self.words.push((word.to_owned(), found.0, found.1));
        found
    }

    fn begin(&mut self, process: Option<usize>, event: &Event<'_>, form: &Form<'_>) -> Result<usize, Fault> {
        let transactional = event.value.is_some_and(is_transaction);
        let function = match event.function {
            Some(function) => function,
            None if transactional => "txn",
            None => return Err(Fault::at(form, "a map without :f")),
        };
        let (mut kind, word) = self.word(function);
        let drain = (function == "drain").then_some(Drain { at: form.at, undisturbed: false });
        if transactional || drain.is_some() {
            kind = if transactional { Kind::TXN } else { Kind::DEQUEUE };
        }
        // Nobody knows whose it is, so it follows nothing but what was over before it began.
        let process =
            process.map_or_else(|| self.builder.process(&format!("t{}", self.ops.len())), |it| it as u32);
        let mut op = Op {
            process,
            kind,
            word,
            given: Said::default(),
            returned: Said::default(),
            argument: None,
            result: None,
            accesses: vec![],
            status: Outcome::Info,
            question: event.notes.question,
            past: event.notes.past,
            invoked: self.events,
            completed: None,
            times: (self.time(), 0),
            drain,
        };
        let completed_only = event.stage != Stage::Invoke;
        if kind == Kind::TXN {
            if completed_only && event.value.is_none() {
                return Err(Fault::at(form, "a transaction without a :value"));
            }
            op.accesses = self.accesses(event.value, false)?;
        } else {
            op.given = self.said(event);
            if op.given.whole {
                let value = self.builder.value_of(op.given.value);
                self.evidence.see(kind, value, completed_only, form.at);
            }
            op.argument = event.notes.argument.map(|it| self.number(it));
        }
        if let Some(initial) = event.notes.initial {
            let initial = self.number(initial);
            if self.initial.is_some_and(|it| it != initial) {
                return Err(Fault::at(form, "another initial value than before: a history has one"));
            }
            self.initial = Some(initial);
        }
        self.ops.push(op);
        Ok(self.ops.len() - 1)
    }

    fn complete(&mut self, index: usize, event: &Event<'_>, form: &Form<'_>) -> Result<(), Fault> {
        let transactional = event.value.is_some_and(is_transaction);
        if let Some(function) = event.function
            && !transactional
            && self.word(function).1 != self.ops[index].word
            && self.word(function).0 != self.ops[index].kind
        {
            return Err(Fault::at(form, format!("completes :{function}, which its process did not invoke")));
        }
        let status = match event.notes.stage.unwrap_or(event.stage) {
            Stage::Ok => Outcome::Ok,
            Stage::Fail => Outcome::Fail,
            Stage::Info | Stage::Invoke => Outcome::Info,
        };
        let is_txn = transactional || self.ops[index].kind == Kind::TXN;
        let accesses = match event.value {
            Some(value) if is_txn && (transactional || status == Outcome::Ok) => {
                Some(self.accesses(Some(value), status == Outcome::Ok)?)
            }
            _ => None,
        };
        let returned = if is_txn { Said::default() } else { self.said(event) };
        let result = event.notes.result.map(|it| self.number(it));
        let drain = self.ops[index].drain;
        let drain = drain.map(|it| Drain { undisturbed: self.room_for(returned.value, index), ..it });
        let time = self.time();
        let op = &mut self.ops[index];
        op.status = status;
        op.completed = Some(self.events);
        op.times.1 = time;
        (op.returned, op.result, op.drain) = (returned, result, drain);
        if let Some(accesses) = accesses {
            (op.accesses, op.kind) = (accesses, Kind::TXN);
        }
        Ok(())
    }

    /// Keeps places for the dequeues of a drain, if nothing else has happened since it began.
    fn room_for(&mut self, value: u32, index: usize) -> bool {
        let undisturbed = self.events <= self.ops[index].invoked + 1;
        let longest = |value: &Value| match value {
            Value::List(items) => items.len(),
            _ => 0,
        };
        let value = self.builder.value_of(value);
        let inner = match value {
            Value::List(items) => items.last().map_or(0, longest),
            _ => 0,
        };
        self.events += 2 * longest(value).max(inner) as i64;
        undisturbed
    }

    fn time(&self) -> i64 {
        self.clock.unwrap_or(self.events)
    }

    fn number(&mut self, form: &Form<'_>) -> u32 {
        self.builder.value(plain(&form.what))
    }

    /// The value of an event, and its key where that is known.
    fn said(&mut self, event: &Event<'_>) -> Said {
        let named = event.key.or(event.notes.key);
        let told = event.notes.given || named.is_some() || self.reading.keyed.is_some();
        let parted = match event.value.map(|it| &it.what) {
            Some(What::Tuple(pair)) => Some((&pair.0, &pair.1)),
            Some(What::List(items)) if items.len() == 2 && told => {
                let is_keyed = match named {
                    Some(key) => plain(&key.what) == plain(&items[0].what),
                    None => !event.notes.given && self.reading.keyed == Some(true),
                };
                is_keyed.then(|| (&items[0], &items[1]))
            }
            _ => None,
        };
        let (key, value) = parted.unzip();
        let key = key.or(named).map_or(NULL, |it| self.number(it));
        let value = value.or(event.value).map_or(NULL, |it| self.number(it));
        Said { key, value, whole: !told && parted.is_none() }
    }

    fn accesses(&mut self, value: Option<&Form<'_>>, complete: bool) -> Result<Vec<(u32, Access)>, Fault> {
        let Some(value) = value else { return Ok(vec![]) };
        let items = match &value.what {
            What::List(items) => items,
            What::Nil => return Ok(vec![]),
            _ => return Err(Fault::at(value, "a transaction is a list of accesses like [:r key value]")),
        };
        let mut accesses = Vec::with_capacity(items.len());
        for item in items {
            accesses.push(self.access(item, complete)?);
        }
        Ok(accesses)
    }

    fn access(&mut self, form: &Form<'_>, complete: bool) -> Result<(u32, Access), Fault> {
        let What::List(parts) = &form.what else {
            return Err(Fault::at(
                form,
                "an access is [:r key value], [:w key value] or [:append key value]",
            ));
        };
        let (function, key, value) = match parts.as_slice() {
            [function, key, value] => (function, key, Some(&value.what)),
            [function, key] => (function, key, None),
            _ => return Err(Fault::at(form, "an access has a function, a key and a value")),
        };
        let key = self.number(key);
        let unknown = !complete || self.reading.nil_is_unknown;
        let access = match (function.what.word().unwrap_or_default(), value) {
            ("r" | "read", None) => Access::ReadUnknown,
            ("r" | "read", Some(What::Nil)) if unknown => Access::ReadUnknown,
            ("r" | "read", Some(What::List(elements) | What::Set(elements))) => {
                let elements: Vec<u32> = elements.iter().map(|it| self.number(it)).collect();
                Access::ReadList(self.builder.list(elements))
            }
            ("r" | "read", Some(value)) => Access::Read(self.builder.value(plain(value))),
            ("w" | "write", Some(value)) => Access::Write(self.builder.value(plain(value))),
            ("append", Some(value)) => Access::Append(self.builder.value(plain(value))),
            _ => return Err(Fault::at(function, "an access is :r, :w or :append (or :read, :write)")),
        };
        Ok((key, access))
    }

    /// The history, if it is one.
    pub fn finish(mut self) -> Result<Timed, Unfinished> {
        let keyed = match self.reading.keyed {
            Some(keyed) => keyed,
            None => self.evidence.judge().map_err(Unfinished::Fault)?,
        };
        if let Some(initial) = self.reading.initial.take() {
            self.builder.initial(initial);
        } else if let Some(initial) = self.initial {
            let initial = self.builder.value_of(initial).clone();
            self.builder.initial(initial);
        }
        let (times, words, questions, past) = (vec![], vec![], vec![], vec![]);
        let mut rows = Rows { builder: self.builder, times, words, questions, past, keyed };
        for op in self.ops {
            rows.add(op, self.reading.nil_is_unknown).map_err(Unfinished::Fault)?;
        }
        let history = rows.builder.finish().map_err(Unfinished::Malformed)?;
        let times =
            if self.clock.is_some() { Times::nanoseconds(rows.times) } else { Times::counted(rows.times) };
        Ok(Timed { history, times, words: rows.words, questions: rows.questions, past: rows.past })
    }
}

/// Operations as rows.
struct Rows {
    builder: Builder,
    times: Vec<(i64, Option<i64>)>,
    words: Vec<Kind>,
    questions: Vec<bool>,
    past: Vec<bool>,
    keyed: bool,
}

impl Rows {
    fn note(&mut self, op: &Op, status: Outcome, word: Kind) {
        self.times.push((op.times.0, (status != Outcome::Info).then_some(op.times.1)));
        self.words.push(word);
        self.questions.push(op.question);
        self.past.push(op.past);
    }

    fn part(&mut self, said: Said) -> (u32, u32) {
        if said.whole && self.keyed {
            keys::part(self.builder.values(), said.value)
        } else {
            (said.key, said.value)
        }
    }

    fn add(&mut self, op: Op, nil_is_unknown: bool) -> Result<(), Fault> {
        let (mut key, given) = self.part(op.given);
        let (later, returned) = self.part(op.returned);
        if key == NULL {
            key = later;
        }
        if let Some(drain) = op.drain {
            return self.drained(&op, key, returned, drain);
        }
        let ok = op.status == Outcome::Ok;
        let argument = if keys::only_asks(op.kind) { NULL } else { given };
        let result = match op.kind {
            _ if !ok => NULL,
            kind if answers(kind) => returned,
            Kind::WRITE => NULL,
            _ if returned == given => NULL, // a completion repeats what was given, unless it has something to say
            _ => returned,
        };
        let (argument, result) = (op.argument.unwrap_or(argument), op.result.unwrap_or(result));
        let silent = nil_is_unknown && op.kind == Kind::READ && result == NULL && ok;
        let status = if silent { Outcome::Fail } else { op.status };
        self.note(&op, status, op.word);
        if op.kind == Kind::TXN {
            self.builder.push_txn(op.process, op.accesses, status, op.invoked, op.completed);
        } else {
            self.builder.push(op.process, op.kind, key, argument, result, status, op.invoked, op.completed);
        }
        Ok(())
    }

    /// A drain as its dequeues. Where others did something meanwhile, each may have happened at any time of it.
    fn drained(&mut self, op: &Op, key: u32, elements: u32, drain: Drain) -> Result<(), Fault> {
        let elements = match (op.status, self.builder.value_of(elements)) {
            (Outcome::Fail, _) => return Ok(()),
            (Outcome::Ok, Value::List(elements)) => elements.clone(),
            (Outcome::Ok, Value::Null) => return Ok(()),
            _ => {
                let problem = "a :drain of which nobody knows what it took: no checker can say anything about the queue";
                return Err(Fault { at: drain.at, problem: problem.to_owned() });
            }
        };
        let (begin, end) = (op.invoked, op.completed.unwrap_or(op.invoked));
        for (place, element) in elements.iter().enumerate() {
            let result = self.builder.value(element.clone());
            let (process, begin, end) = if drain.undisturbed {
                (op.process, begin + 2 * place as i64, begin + 2 * place as i64 + 1)
            } else {
                let name = format!("{}/drain{place}", self.builder.process_name(op.process));
                (self.builder.process(&name), begin, end)
            };
            self.note(op, op.status, Kind::DEQUEUE);
            self.builder.push(process, Kind::DEQUEUE, key, NULL, result, op.status, begin, Some(end));
        }
        Ok(())
    }
}

/// Whether the value of a completion is what came back, whatever was given.
fn answers(kind: Kind) -> bool {
    keys::only_asks(kind) || matches!(kind, Kind::SCAN | Kind::SWAP)
}

/// Whether a value is a list of accesses.
fn is_transaction(value: &Form<'_>) -> bool {
    let is_access = |it: &Form<'_>| match &it.what {
        What::List(parts) if matches!(parts.len(), 2 | 3) => match &parts[0].what {
            What::Keyword(it) | What::Text(it) => matches!(&**it, "r" | "w" | "append" | "read" | "write"),
            _ => false,
        },
        _ => false,
    };
    matches!(&value.what, What::List(items) if !items.is_empty() && items.iter().all(is_access))
}

/// EDN as one of our values. Sets and maps have an order, so that equal ones are equal; a map is a list of pairs.
fn plain(what: &What<'_>) -> Value {
    match what {
        What::Nil => Value::Null,
        What::Bool(it) => Value::Bool(*it),
        What::Int(it) => Value::Int(*it),
        What::Number(it) => number::number(it),
        What::Text(it) | What::Keyword(it) => Value::from(&**it),
        What::List(items) => items.iter().map(|it| plain(&it.what)).collect(),
        What::Tuple(pair) => [&pair.0, &pair.1].map(|it| plain(&it.what)).into_iter().collect(),
        What::Set(items) => {
            let mut items: Vec<Value> = items.iter().map(|it| plain(&it.what)).collect();
            items.sort();
            items.into_iter().collect()
        }
        What::Map(pairs) => {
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
        let history = read(text, &Reading::default()).unwrap().history;
        (0..history.len()).map(|row| history.describe(row)).collect()
    }

    #[test]
    fn a_register_log_of_knossos() {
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
        let history = read(log, &Reading::default()).unwrap().history;
        assert!(history.precedes(0, 2) && !history.precedes(0, 1));
    }

    #[test]
    fn transactions_of_elle() {
        let text = "[{:type :ok, :value [[:append :x 1] [:r :y nil] [:r :x [1]]]}
            {:index 3, :time 2000000000, :type :invoke, :process 4, :f :txn, :value [[:w 5 1] [:r 5 nil]]}
            {:time 3000000000, :type :info, :process 4, :f :txn, :value [[:w 5 1] [:r 5 nil]]}]";
        let timed = read(text, &Reading::default()).unwrap();
        assert_eq!(
            described(text),
            ["t0: txn[append(x, 1) r(y, null) r(x, [1])]", "4: txn[w(5, 1) r(5, ?)] unknown"]
        );
        assert_eq!(timed.times.invoked[1], 2.0);
        assert!(timed.times.completed[1].is_nan());
    }

    #[test]
    fn keys_of_independent_registers() {
        let text = "{:process 0, :type :invoke, :f :read, :value #jepsen.independent.Tuple [7 nil]}
            {:process 0, :type :ok, :f :read, :value #jepsen.independent.Tuple [7 1]}";
        assert_eq!(described(text), ["0: read(7) -> 1"]);
    }

    #[test]
    fn wrong_logs_are_named_by_line_and_column() {
        for (text, place, part) in [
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
            let error = read(text, &Reading::default()).unwrap_err().to_string();
            assert!(error.contains(place) && error.contains(part), "{text}: {error}");
        }
    }

    #[test]
    fn keys_are_told_from_values_by_what_reads_are_given() {
        let keyed = "{:process 0 :type :invoke :f :write :value [7 1]} {:process 0 :type :ok :f :write :value [7 1]}
            {:process 1 :type :invoke :f :cas :value [7 [1 2]]} {:process 1 :type :ok :f :cas :value [7 [1 2]]}
            {:process 0 :type :invoke :f :read :value [7 nil]} {:process 0 :type :ok :f :read :value [7 2]}";
        assert_eq!(described(keyed), ["0: write(7, 1)", "1: cas(7, [1, 2]) -> null", "0: read(7) -> 2"]);
        let plain = keyed.replace("[7 nil]", "nil").replace("[7 [1 2]]", "[7 2]");
        assert_eq!(described(&plain)[0], "0: write([7, 1])");
        let both = keyed.replace("[7 [1 2]]", "[7 2]");
        let error = read(&both, &Reading::default()).unwrap_err().to_string();
        assert!(error.contains("line 3") && error.contains("keyed="), "{error}");
        let bare = "{:process 0 :type :ok :f :read :value [7 1]}";
        assert!(read(bare, &Reading::default()).is_err());
        for (keyed, wanted) in [(true, "0: read(7) -> 1"), (false, "0: read() -> [7, 1]")] {
            let history = read(bare, &Reading { keyed: Some(keyed), ..Reading::default() }).unwrap().history;
            assert_eq!(history.describe(0), wanted);
        }
    }

    #[test]
    fn a_key_of_its_own_field() {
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
    fn a_drain_is_its_dequeues() {
        let text = "{:process 0 :type :invoke :f :drain} {:process 0 :type :ok :f :drain :value [1 2]}";
        let history = read(text, &Reading::default()).unwrap().history;
        assert_eq!(history.describe(1), "0: dequeue() -> 2");
        assert!(history.precedes(0, 1));
        let shared = format!(
            "{{:process 1 :type :invoke :f :drain}} {text} {{:process 1 :type :ok :f :drain :value [3]}}"
        );
        let history = read(&shared, &Reading::default()).unwrap().history;
        assert!(!history.precedes(0, 1) && !history.precedes(0, 2) && history.precedes(1, 2));
        let lost = text.replace(":ok", ":info");
        assert!(read(&lost, &Reading::default()).unwrap_err().to_string().contains("drain"));
    }

    #[test]
    fn transfers_are_maps_and_balances_have_an_order() {
        let text = "{:process 0 :type :invoke :f :transfer :value {:from 0 :to 1 :amount 5}}
            {:process 0 :type :ok :f :transfer :value {:from 0 :to 1 :amount 5}}
            {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value {1 15, 0 5}}";
        assert_eq!(described(text), ["0: transfer([0, 1, 5])", "0: read() -> [[0, 5], [1, 15]]"]);
    }

    #[test]
    fn a_read_of_nil_may_say_nothing() {
        let text = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value nil}";
        let unknown = Reading { nil_is_unknown: true, ..Reading::default() };
        assert_eq!(described(text), ["0: read() -> null"]);
        assert_eq!(read(text, &unknown).unwrap().history.describe(0), "0: read() failed");
    }

    #[test]
    fn the_order_of_the_log_counts_and_not_its_times() {
        let text = "{:process 0 :type :invoke :f :write :value 1 :time 9} {:process 0 :type :ok :f :write :value 1 :time -1}
            {:process 1 :type :invoke :f :read :time 5} {:process 1 :type :ok :f :read :value 1}";
        let timed = read(text, &Reading::default()).unwrap();
        assert!(timed.history.precedes(0, 1));
        assert_eq!(timed.times.invoked, [9e-9, 5e-9]);
    }

    proptest! {
        #[test]
        fn no_log_makes_it_panic(events in prop::collection::vec((0_usize..3, 0_usize..5, 0_usize..8, 0_usize..9), 0..12)) {
            let mut text = String::new();
            for (process, stage, function, value) in events {
                let process = [":process 0", ":process \"a\"", ""][process];
                let stage = ["invoke", "ok", "fail", "info", "ok"][stage];
                let function = [":read", ":write", ":cas", ":txn", ":drain", ":transfer", ":own", ":dequeue"][function];
                let value = ["nil", "1", "[1 nil]", "[1 [2 3]]", "[[:r 1 nil]]", "[]", "{:from 1}", "[1 2]", "#{[1]}"][value];
                text += &format!("{{{process} :type :{stage} :f {function} :value {value}}}\n");
            }
            for keyed in [None, Some(true), Some(false)] {
                let _ = read(&text, &Reading { keyed, ..Reading::default() });
            }
        }
    }
}
