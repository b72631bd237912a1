//! Parses a compact textbook notation for histories, with one line for each client.
//!
//! ```text
//! C1: W(x,1)@[0,3] W(x,2)@[5,8]     write 1 to x between times 0 and 3
//! C2: Rx1 Wx2? Rx7!                 short form; ? is indeterminate, ! failed
//! C3: L(m) R(x,2) U(m)              lock and unlock
//! C4: [R(x,0) W(y,1)]               a transaction
//! C5: enqueue(q,1) dequeue(q)=1     any kind of operation, with its result
//! P1: W(x)a R(x)NIL                 the value may follow the parentheses
//! P2: W(x)=1 W(x=2) R(x) -> 2       or an equals sign or arrow
//! P3 W(x)1, R(x)1; P4 R(x)0         a name without a colon; commas; `;` before a name
//! A: q.enq(x) q.deq(x) q.deq():y    method calls, of which the last two return x and y
//! ```
//!
//! `//` begins a comment. `spellings.rs` has the tokens of the last two lines.
//!
//! Clients may also be separated by `|`, and their names are optional. The i-th operation of a client
//! occupies `[2i, 2i+1]` by default, or starts one time unit after the previous operation ends if that is
//! later. The default initial value is 0, and a read of `nil` returns the initial value.
use std::collections::BTreeSet;

use distlab_sim::{Outcome, Value};

use super::edn::MAX_DEPTH;
use super::spellings::{self, ARROWS, COMPLETE_CALL, MethodCall};
use super::{ParseError, Timed, Times, rank};
use crate::consistency::history::{Access, Builder, Kind, NULL, number};

/// Parses a history. If `initial` is `None`, the initial value of the registers is 0, and the balances of a bank
/// with transfers are unknown.
pub fn read(text: &str, initial: Option<Value>) -> Result<Timed, ParseError> {
    parse(&spellings::without_comments(text), initial, Options::default(), &[])
}

/// The facts about a text that decide how some of its words are read.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Whether `True` and `FALSE` are truth values too, because an initial value is one.
    pub ignores_case_of_truth: bool,
    /// Whether the text is a drawing in standard spelling, whose bars have become spaces. The tokens that
    /// depend on their neighbors are then not looked for, since those were no neighbors in the drawing.
    pub was_drawn: bool,
}

/// Like [`read`], but the unnamed lines below a name that stands alone belong to that client. Also returns the
/// numbers of the lines, from 0, that the next line so continues.
pub fn read_with_headings(
    text: &str,
    initial: Option<Value>,
    options: Options,
) -> Result<(Timed, Vec<usize>), ParseError> {
    let text = spellings::without_comments(text);
    let separate = parse(&text, initial.clone(), options, &[])?;
    let breaks = if options.was_drawn { Vec::new() } else { spellings::breaks_below_headings(&text) };
    // Lines whose times overlap cannot be one client, and stay separate.
    if !breaks.is_empty()
        && let Ok(joined) = parse(&text, initial, options, &breaks)
    {
        let ends = text.match_indices('\n').enumerate();
        let continued = ends.filter(|(_, (at, _))| breaks.binary_search(at).is_ok()).map(|(line, _)| line);
        return Ok((joined, continued.collect()));
    }
    Ok((separate, Vec::new()))
}

/// Parses a text without comments. The line breaks at the offsets `joins` count as spaces.
fn parse(text: &str, initial: Option<Value>, options: Options, joins: &[usize]) -> Result<Timed, ParseError> {
    let mut builder = Builder::default();
    let has_default = initial.is_none();
    builder.initial(initial.unwrap_or(Value::Int(0)));
    let whole = has_large_number(text);
    let mut reader = Reader {
        text,
        at: 0,
        depth: 0,
        builder,
        times: Times::default(),
        whole,
        options,
        joins,
        allows_commas: !options.was_drawn && spellings::allows_commas(text),
        stored: spellings::stored_values(text),
    };
    let mut lane = 0;
    while reader.skip_between() {
        reader.lane(lane)?;
        lane += 1;
    }
    let Reader { builder, mut times, .. } = reader;
    times.nanoseconds = times.nanoseconds.filter(|_| whole);
    let mut history = builder.finish()?;
    if has_default && history.kind.contains(&Kind::TRANSFER) {
        history.initial = NULL;
    }
    Ok(Timed { history, times, words: vec![], questions: vec![], past: vec![] })
}

/// Returns `true` if an interval has a time too large for floating point to represent exactly, such as
/// nanoseconds since 1970.
fn has_large_number(text: &str) -> bool {
    let intervals = text.split('@').skip(1);
    let mut numbers = intervals.flat_map(|it| it.split(|c: char| !c.is_ascii_digit()).take(5));
    numbers.any(|digits| digits.len() >= 16)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    depth: usize,
    builder: Builder,
    times: Times,
    /// Whether times are parsed as integers, because they are too large for floating point.
    whole: bool,
    options: Options,
    /// The sorted offsets of the line breaks that count as spaces.
    joins: &'a [usize],
    /// Whether commas may separate operations.
    allows_commas: bool,
    /// The arguments of the method calls that store a value.
    stored: BTreeSet<&'a str>,
}

/// A time in two forms: a float for display (`shown`), and an order-preserving integer for comparison
/// (`rank`).
#[derive(Clone, Copy)]
struct Time {
    shown: f64,
    rank: i64,
}

/// The kind, key, value and result of an operation. The value is the argument, or what a read returned.
type Call = (Kind, u32, Option<u32>, Option<u32>);

/// The kinds of operations that require a value argument.
const STORING: [Kind; 5] = [Kind::WRITE, Kind::APPEND, Kind::ENQUEUE, Kind::PUSH, Kind::BROADCAST];

/// A parsed operation without its times and status.
enum Operation {
    Plain { kind: Kind, key: u32, argument: u32, result: u32 },
    Txn(Vec<(u32, Access)>),
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn fault(&self, problem: impl Into<String>) -> ParseError {
        ParseError::at(self.text, self.at, problem)
    }

    fn consume(&mut self, wanted: char) -> bool {
        let there = self.peek() == Some(wanted);
        self.at += if there { wanted.len_utf8() } else { 0 };
        there
    }

    fn expect(&mut self, wanted: char, why: &str) -> Result<(), ParseError> {
        self.skip_blank();
        if self.consume(wanted) {
            return Ok(());
        }
        let found = self.peek().map_or("the end".to_owned(), |it| format!("`{it}`"));
        Err(self.fault(format!("expected `{wanted}` {why}, found {found}")))
    }

    fn skip_while(&mut self, skip: impl Fn(char) -> bool) {
        self.at += self.rest().find(|c| !skip(c)).unwrap_or(self.rest().len());
    }

    fn skip_blank(&mut self) {
        if self.allows_commas && spellings::is_comma_between_calls(self.text, self.at) {
            self.consume(',');
        }
        loop {
            self.skip_while(|c| c == ' ' || c == '\t' || c == '\r');
            // This comment looked like a name, as in `W(x)1//note: text`.
            if self.rest().starts_with("//") {
                self.skip_while(|c| c != '\n');
            }
            if self.joins.binary_search(&self.at).is_err() || !self.consume('\n') {
                return;
            }
        }
    }

    /// Returns the next character if it ends the operations of a client.
    fn separator(&self) -> Option<char> {
        let is_mark = || !self.options.was_drawn && spellings::is_client_mark(self.text, self.at);
        self.peek().filter(|next| matches!(*next, '\n' | '|') || is_mark())
    }

    /// Skips to the line of the next client. Returns `false` at the end of the text.
    fn skip_between(&mut self) -> bool {
        loop {
            self.skip_blank();
            let Some(separator) = self.separator() else { return self.peek().is_some() };
            self.consume(separator);
        }
    }

    fn lane(&mut self, number: usize) -> Result<(), ParseError> {
        let label = self.label().unwrap_or_else(|| format!("C{}", number + 1));
        let process = self.builder.process(&label);
        let (mut column, mut before) = (0, None);
        loop {
            self.skip_blank();
            if self.peek().is_none() || self.separator().is_some() {
                return Ok(());
            }
            let operation = self.operation()?;
            let status = match () {
                () if self.consume('?') => Outcome::Info,
                () if self.consume('!') => Outcome::Fail,
                () => Outcome::Ok,
            };
            let (invoked, completed) = self.interval(2 * column, before)?;
            self.push(process, operation, status, invoked, completed);
            before = Some(completed);
            column += 1;
        }
    }

    /// Parses the optional name of a client, such as `C1:`.
    fn label(&mut self) -> Option<String> {
        if let Some(name) = spellings::bare_name(self.text, self.at).filter(|_| !self.options.was_drawn) {
            self.at += name.len();
            return Some(name.to_owned());
        }
        let end = self.rest().find(|c: char| !spellings::is_name(c))?;
        let label = &self.rest()[..end];
        if label.is_empty() || !self.rest()[end..].trim_start_matches(' ').starts_with(':') {
            return None;
        }
        self.at += end;
        self.skip_blank();
        self.consume(':');
        Some(label.to_owned())
    }

    fn push(&mut self, process: u32, operation: Operation, status: Outcome, invoked: Time, completed: Time) {
        let answered = status != Outcome::Info;
        self.times.invoked.push(invoked.shown);
        self.times.completed.push(if answered { completed.shown } else { f64::NAN });
        let (begins, ends) = self.times.nanoseconds.get_or_insert_default();
        begins.push(invoked.rank);
        ends.push(if answered { completed.rank } else { -1 });
        let (begin, end) = (invoked.rank, Some(completed.rank));
        match operation {
            Operation::Txn(accesses) => self.builder.push_txn(process, accesses, status, begin, end),
            Operation::Plain { kind, key, argument, result } => {
                self.builder.push(process, kind, key, argument, result, status, begin, end);
            }
        }
    }

    fn moment(&self, shown: f64) -> Time {
        Time { shown, rank: if self.whole { shown as i64 } else { rank(shown) } }
    }

    fn after(&self, it: Time) -> Time {
        let next = self.moment(it.shown + 1.0);
        if self.whole { Time { rank: it.rank.saturating_add(1), ..next } } else { next }
    }

    fn interval(&mut self, column: u32, before: Option<Time>) -> Result<(Time, Time), ParseError> {
        if !self.consume('@') {
            let usual = self.moment(column.into());
            let begin = match before.map(|it| self.after(it)) {
                Some(next) if next.rank > usual.rank => next,
                _ => usual,
            };
            return Ok((begin, self.after(begin)));
        }
        self.expect('[', "at the start of an interval, as in @[0,3]")?;
        let begin = self.number()?;
        self.expect(',', "between the ends of an interval")?;
        let end = self.number()?;
        self.expect(']', "at the end of an interval")?;
        Ok((begin, end))
    }

    fn number(&mut self) -> Result<Time, ParseError> {
        self.skip_blank();
        let begin = self.at;
        self.skip_while(|c| c.is_ascii_digit() || "+-.eE".contains(c));
        let number = &self.text[begin..self.at];
        if self.whole {
            let problem = "expected a 64-bit integer, because other times are too large for floating point";
            let whole: i64 = number.parse().map_err(|_| ParseError::at(self.text, begin, problem))?;
            return Ok(Time { shown: whole as f64, rank: whole });
        }
        let time = number.parse().ok().filter(|it: &f64| it.is_finite());
        time.map(|it| self.moment(it))
            .ok_or_else(|| ParseError::at(self.text, begin, "expected a time, as in @[0,3]"))
    }

    fn operation(&mut self) -> Result<Operation, ParseError> {
        if self.consume('[') {
            return self.transaction();
        }
        let (kind, key, value, result) = self.call()?;
        Ok(match kind {
            Kind::READ => Operation::Plain { kind, key, argument: NULL, result: value.unwrap_or(NULL) },
            _ => {
                let argument = value.unwrap_or(NULL);
                Operation::Plain { kind, key, argument, result: result.unwrap_or(NULL) }
            }
        })
    }

    fn transaction(&mut self) -> Result<Operation, ParseError> {
        let mut accesses = Vec::new();
        loop {
            self.skip_blank();
            if self.consume(']') {
                return Ok(Operation::Txn(accesses));
            }
            let begin = self.at;
            let (kind, key, value, _) = self.call()?;
            let access = match (kind, value) {
                (Kind::READ, None) => Access::ReadUnknown,
                (Kind::READ, Some(value)) => match self.builder.value_of(value).clone() {
                    Value::List(items) => {
                        let items: Vec<u32> = items.iter().map(|it| self.builder.value(it.clone())).collect();
                        Access::ReadList(self.builder.list(items))
                    }
                    _ => Access::Read(value),
                },
                (Kind::WRITE, Some(value)) => Access::Write(value),
                (Kind::APPEND, Some(value)) => Access::Append(value),
                _ => {
                    let problem = "expected a read, write or append in a transaction, as in [R(x,0) W(y,1) append(z,2)]";
                    return Err(ParseError::at(self.text, begin, problem));
                }
            };
            accesses.push((key, access));
        }
    }

    /// Parses `W(x,1)`, `dequeue(q)=1`, `q.enq(1)` or `Wx1`.
    fn call(&mut self) -> Result<Call, ParseError> {
        if let Some(call) = spellings::method_call(self.text, self.at) {
            return self.method_call(&call);
        }
        let begin = self.at;
        self.skip_while(|c| c.is_alphanumeric() || c == '_');
        let word = &self.text[begin..self.at];
        if word.is_empty() {
            return Err(self.fault("expected an operation, as in W(x,1) or R(x,0)"));
        }
        if !self.consume('(') {
            return self.terse(begin, word);
        }
        let kind = self.builder.kind(word);
        let mut given = Vec::new();
        while !self.consume(')') {
            let is_access = given.len() == 1 && matches!(kind, Kind::READ | Kind::WRITE);
            if !(given.is_empty() || is_access && self.consume('=')) {
                self.expect(',', "between arguments")?;
            }
            given.push(self.value()?);
            self.skip_blank();
            if self.peek().is_none() {
                return Err(ParseError::at(self.text, begin, "the operation is not closed: `)` is missing"));
            }
        }
        let result = if self.consume_result_arrow() { Some(self.value_number()?) } else { None };
        let mut numbers: Vec<u32> = given.into_iter().map(|it| self.builder.value(it)).collect();
        let key = if numbers.is_empty() { NULL } else { numbers.remove(0) };
        let value = match numbers.as_slice() {
            [] if result.is_none() && key != NULL => self.textbook_value(kind)?,
            [] => None,
            [one] => Some(*one),
            several => {
                let list = several.iter().map(|it| self.builder.value_of(*it).clone()).collect();
                Some(self.builder.value(list))
            }
        };
        let problem = match (value, result) {
            (None, Some(_)) if kind == Kind::READ || STORING.contains(&kind) => {
                return Ok((kind, key, result, None));
            }
            (None, None) if STORING.contains(&kind) => {
                format!("expected a key and a value, as in {word}(x,1)")
            }
            (Some(one), Some(other)) if kind == Kind::READ && one != other => {
                format!("expected one value for a read, as in {word}(x,1) or {word}(x)=1")
            }
            _ => return Ok((kind, key, value, result)),
        };
        Err(ParseError::at(self.text, begin, problem))
    }

    /// Parses a method call. Its object is the key.
    fn method_call(&mut self, call: &MethodCall<'_>) -> Result<Call, ParseError> {
        let Some(word) = call.value else { return Err(self.fault(format!("expected {COMPLETE_CALL}"))) };
        let kind = self.builder.kind(call.method);
        self.at += call.text.len();
        if !call.returns {
            let result = if self.consume_result_arrow() { Some(self.value_number()?) } else { None };
            let key = self.word_number(call.object);
            return Ok((kind, key, Some(self.word_number(word)), result));
        }
        let result = if !self.rest().starts_with(is_in_value) {
            let word = if call.finds_nothing(&self.stored) { "nil" } else { word };
            self.word_number(word)
        } else if call.text.ends_with(')') {
            return Err(self.fault(format!("expected a space after {}", call.text)));
        } else {
            // The result goes on, as in `r.read():1.5`.
            self.at -= word.len();
            self.value_number()?
        };
        let key = self.word_number(call.object);
        Ok(if kind == Kind::READ { (kind, key, Some(result), None) } else { (kind, key, None, Some(result)) })
    }

    /// Consumes the `=` or `->` that precedes a result. Returns `true` if there was one.
    fn consume_result_arrow(&mut self) -> bool {
        let begin = self.at;
        self.skip_blank();
        for arrow in ARROWS {
            if self.rest().starts_with(arrow) {
                self.at += arrow.len();
                return true;
            }
        }
        self.at = begin;
        false
    }

    /// Parses the value `a` of `W(x)a` or `R(x)a`, unless that word starts the next operation.
    fn textbook_value(&mut self, kind: Kind) -> Result<Option<u32>, ParseError> {
        let rest = self.rest();
        let word = rest.find(|c: char| !is_in_value(c)).unwrap_or(rest.len());
        if !matches!(kind, Kind::READ | Kind::WRITE) || word == 0 || rest[word..].starts_with('(') {
            return Ok(None);
        }
        self.value_number().map(Some)
    }

    /// Parses the short form `Wx1` or `Rx0`.
    fn terse(&mut self, begin: usize, word: &str) -> Result<Call, ParseError> {
        let problem = "expected an operation, as in W(x,1), R(x,0), Wx1 or Rx0";
        let fault = || ParseError::at(self.text, begin, problem);
        let (function, rest) = word.split_at_checked(1).ok_or_else(fault)?;
        let digits = rest.find(|c: char| c.is_ascii_digit()).ok_or_else(fault)?;
        let (key, value) = rest.split_at(digits);
        let value: i64 = value.parse().map_err(|_| fault())?;
        if key.is_empty() || !matches!(function, "W" | "w" | "R" | "r") {
            return Err(fault());
        }
        let kind = self.builder.kind(function);
        let (key, value) = (self.builder.value(key.into()), self.builder.value(value.into()));
        Ok((kind, key, Some(value), None))
    }

    fn value_number(&mut self) -> Result<u32, ParseError> {
        let value = self.value()?;
        Ok(self.builder.value(value))
    }

    fn value(&mut self) -> Result<Value, ParseError> {
        self.skip_blank();
        if self.consume('[') {
            self.depth += 1;
            if self.depth > MAX_DEPTH {
                return Err(self.fault(format!("nested more than {MAX_DEPTH} levels deep")));
            }
            let mut items = Vec::new();
            loop {
                self.skip_while(|c| c == ' ' || c == ',');
                if self.consume(']') {
                    self.depth -= 1;
                    return Ok(items.into_iter().collect());
                }
                items.push(self.value()?);
            }
        }
        let begin = self.at;
        self.skip_while(is_in_value);
        match &self.text[begin..self.at] {
            "" => Err(self.fault("expected a value: a number, a word, nil, true, false or [1 2 3]")),
            word => Ok(self.word_value(word)),
        }
    }

    fn word_number(&mut self, word: &str) -> u32 {
        let value = self.word_value(word);
        self.builder.value(value)
    }

    fn word_value(&self, word: &str) -> Value {
        let spells = |truth: &str| {
            word == truth || (self.options.ignores_case_of_truth && word.eq_ignore_ascii_case(truth))
        };
        match word {
            "nil" | "null" | "None" | "-" | "NIL" | "Nil" | "NULL" => Value::Null,
            _ if spells("true") => true.into(),
            _ if spells("false") => false.into(),
            _ if is_number(word) => number::number(word),
            _ => word.into(),
        }
    }
}

/// Returns `true` for the characters of a number or a word.
fn is_in_value(c: char) -> bool {
    c.is_alphanumeric() || "_-.".contains(c)
}

/// Returns `true` if `word` consists of digits with an optional sign and decimal point.
fn is_number(word: &str) -> bool {
    let digits = word.strip_prefix('-').unwrap_or(word);
    digits.bytes().all(|it| it.is_ascii_digit() || it == b'.') && digits.parse::<f64>().is_ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn described(text: &str) -> Vec<String> {
        let history = read(text, None).unwrap().history;
        (0..history.len()).map(|row| history.describe(row)).collect()
    }

    #[test]
    fn lines_bars_names_and_the_terse_form() {
        let wanted = ["C1: write(x, 1)", "C1: write(x, 2)", "C2: read(x) -> 2"];
        assert_eq!(described("C1: W(x,1) W(x,2)\nC2: R(x,2)"), wanted);
        assert_eq!(described("w(x,1) w(x,2) | r(x, 2)"), wanted);
        assert_eq!(described("\n  C1: Wx1 Wx2 \n\n C2 : Rx2 // stale?\n"), wanted);
        assert_eq!(
            described("bob: W(x,1)? | R(x,nil) W(y,a)!"),
            ["bob: write(x, 1) unknown", "C2: read(x) -> null", "C2: write(y, a) failed"]
        );
    }

    #[test]
    fn transactions_lists_and_other_kinds() {
        assert_eq!(
            described("[R(x,0) W(y,1)] [append(z,2) R(z,[1 2])]"),
            ["C1: txn[r(x, 0) w(y, 1)]", "C1: txn[append(z, 2) r(z, [1, 2])]"]
        );
        assert_eq!(
            described("L(m) enq(q,1) deq(q)=1 cas(x,1,2)=true U(m)"),
            [
                "C1: acquire(m)",
                "C1: enqueue(q, 1)",
                "C1: dequeue(q) -> 1",
                "C1: cas(x, [1, 2]) -> true",
                "C1: release(m)"
            ]
        );
    }

    #[test]
    fn value_may_follow_the_parentheses() {
        assert_eq!(
            described("P1: W(x)a W(x)b\nP2: R(x)NIL R(x)a read(x) -> b"),
            [
                "P1: write(x, a)",
                "P1: write(x, b)",
                "P2: read(x) -> null",
                "P2: read(x) -> a",
                "P2: read(x) -> b"
            ]
        );
        assert_eq!(
            described("L(m)R(x)R(x,1)"),
            ["C1: acquire(m)", "C1: read(x) -> null", "C1: read(x) -> 1"]
        );
    }

    #[test]
    fn epoch_nanoseconds_keep_their_precision() {
        let text = "a: W(x,1)@[1700000000000000100,1700000000000000300] | b: R(x,0)@[1700000000000000350,1700000000000000400]";
        let timed = read(text, None).unwrap();
        assert!(timed.history.precedes(0, 1));
        assert_eq!(
            timed.times.nanoseconds.unwrap().0,
            [1_700_000_000_000_000_100, 1_700_000_000_000_000_350]
        );
    }

    #[test]
    fn intervals_and_columns() {
        let timed = read("a: W(x,1)@[0,9.5] W(x,2)\nb: R(x,1)@[-1, 3] R(x,2)@[3,4]", None).unwrap().times;
        assert_eq!(timed.invoked, [0.0, 10.5, -1.0, 3.0]);
        assert_eq!(timed.completed, [9.5, 11.5, 3.0, 4.0]);
        let usual = read("Wx1 Wx2 | Rx1 Rx2", None).unwrap().times;
        assert_eq!(usual.invoked, [0.0, 2.0, 0.0, 2.0]);
    }

    #[test]
    fn errors_name_line_and_column() {
        for (text, location) in [
            ("W(x,1", "line 1, column 1"),
            ("C1: W(x,1)\nC2: frob", "line 2, column 5"),
            ("W(x,1)@[0;3]", "line 1, column 10"),
            ("W(x,1)@[0,x]", "line 1, column 11"),
            ("[L(x)]", "line 1, column 2"),
            ("W(x,,1)", "line 1, column 5"),
            ("W(x,[1", "line 1, column 7"),
            (";", "line 1, column 1"),
        ] {
            let error = read(text, None).unwrap_err().to_string();
            assert!(error.contains(location), "{text}: {error}");
        }
        assert!(read(&format!("W(x,{}", "[".repeat(100_000)), None).is_err());
        let error = read("W(x,1)@[0,4] W(x,2)@[3,5]", None).unwrap_err();
        assert!(error.to_string().contains("still open"), "{error}");
    }

    proptest! {
        #[test]
        fn parser_never_panics(text in r"([RWLU](\(x)?|[\[\](){}@,:=|!?.0-9a-cx \n-]|->|é|1700000000000000100){0,30}") {
            let _ = read(&text, None);
        }
    }
}
