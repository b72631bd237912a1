//! Pairs the invocations and completions of a Jepsen log.
//!
//! A completion belongs to the pending operation of its process, or to the pending operation without a process
//! if it names none. Events that do not pair up are refused, because a guess could hide a violation. Only a
//! log without any invocation, such as Elle's hand-written histories, may consist of lone completions.
use distlab_sim::Outcome;
use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::edn::{Form, Reader};
use super::event::{Clock, Event, Stage};
use super::{Fault, ParseError, SKIPPED, Tally, UNTIMED, tabs};
use crate::consistency::history::Kind;

/// An operation as the maps of its two events, whose values are not interpreted.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pair<'a> {
    /// The process, if the events name one.
    pub process: Option<String>,
    /// The outcome. It is `Info` without a completion.
    pub outcome: Outcome,
    /// The invocation, or `None` in a log without invocations.
    pub invocation: Option<Form<'a>>,
    /// The completion, or `None` if the log ends before it.
    pub completion: Option<Form<'a>>,
    /// The positions of the invocation and the completion among all events, starting at 1. The second is 0
    /// without a completion.
    pub positions: (u64, u64),
    /// The times of the invocation and the completion in nanoseconds, or 0 in a log without times.
    pub times_ns: (i64, i64),
}

/// Returns the operations of a log in the order of their invocations. Also returns a warning for skipped lines, and
/// for events that lack the time that others have.
pub fn read(text: &str) -> Result<(Vec<Pair<'_>>, Vec<Fault>), ParseError> {
    let mut untimed = Tally::default();
    let (mut pairing, mut clock) = (Pairing::default(), Clock::default());
    let (mut pairs, mut times, mut position) = (Vec::<Pair<'_>>::new(), vec![], 0);
    let skipped = for_each_event(text, |form| {
        let Some(event) = Event::read(&form)? else { return Ok(()) };
        clock.advance(event.time, form.at);
        if event.time.is_none() && event.stage != Stage::Info {
            untimed.add(form.at);
        }
        let (stage, index) = (event.stage, pairing.operation_of(&event, form.at)?);
        if index == pairs.len() {
            position += 1;
            times.push([clock.now; 2]);
            pairs.push(Pair {
                process: event.process.as_deref().map(str::to_owned),
                outcome: Outcome::Info,
                invocation: None,
                completion: None,
                positions: (position, 0),
                times_ns: (0, 0),
            });
        }
        let pair = &mut pairs[index];
        if stage == Stage::Invoke {
            pair.invocation = Some(form);
        } else {
            position += 1;
            times[index][1] = clock.now;
            (pair.outcome, pair.positions.1, pair.completion) = (stage.outcome(), position, Some(form));
        }
        Ok(())
    })?;
    let in_seconds = clock.counts_seconds().map_err(|fault| fault.in_text(text))?;
    for (pair, times) in pairs.iter_mut().zip(times) {
        pair.times_ns = times.map(|time| time.map_or(0, |time| time.nanoseconds(in_seconds))).into();
    }
    let untimed = clock.now.and_then(|_| untimed.warning(UNTIMED));
    Ok((pairs, untimed.into_iter().chain(skipped.warning(SKIPPED)).collect()))
}

/// Passes the map of each event to `on_event`. The text is a sequence of maps, a vector of maps, or a table.
/// Returns the skipped lines that may have been events.
pub(super) fn for_each_event<'a>(
    text: &'a str,
    mut on_event: impl FnMut(Form<'a>) -> Result<(), Fault>,
) -> Result<Tally, ParseError> {
    if tabs::is_table(text) {
        return tabs::read(text, on_event);
    }
    let mut reader = Reader::new(text);
    if reader.enter_list()? {
        while let Some(form) = reader.next_item()? {
            on_event(form).map_err(|fault| fault.in_text(text))?;
        }
    }
    while let Some(form) = reader.next()? {
        on_event(form).map_err(|fault| fault.in_text(text))?;
    }
    Ok(Tally::default())
}

#[derive(Clone, Copy, Default)]
enum State {
    #[default]
    Idle,
    /// The process waits for the operation `index`. `function` is an index into [`Pairing::functions`].
    Pending { index: usize, function: Option<usize> },
    /// The last operation of the process is indeterminate, and so never ends.
    Crashed,
}

/// The state of each process while a log is read.
#[derive(Default)]
pub(super) struct Pairing {
    processes: FxHashMap<String, State>,
    anonymous: State,
    functions: IndexSet<String, FxBuildHasher>,
    operation_count: usize,
    has_invocations: bool,
    /// The byte offset and the process of the first completion without an invocation.
    first_lone: Option<(usize, String)>,
}

impl Pairing {
    /// Returns the number of the operation that an event belongs to. Operations are numbered from 0 in the
    /// order of their first events. `at` is the byte offset of the event.
    pub fn operation_of(&mut self, event: &Event<'_>, at: usize) -> Result<usize, Fault> {
        let process = event.process.as_deref();
        let subject = || process.map_or("without a process".to_owned(), |name| format!("of process {name}"));
        let refuse = |problem: String| Err(Fault { at, problem });
        let state = match process {
            None => &mut self.anonymous,
            Some(name) => match self.processes.get_mut(name) {
                Some(state) => state,
                None => self.processes.entry(name.to_owned()).or_default(),
            },
        };
        let index = match (*state, event.stage) {
            (State::Pending { .. }, Stage::Invoke) => {
                let subject = subject();
                return refuse(format!(
                    "an operation {subject} is invoked while the previous one has not completed"
                ));
            }
            (State::Crashed, _) => {
                return refuse(format!(
                    "this event {} follows an :info, after which a client must continue as a new process",
                    subject()
                ));
            }
            (State::Pending { index, function }, _) => {
                let invoked = function.map(|function| self.functions[function].as_str());
                if let Some((invoked, completed)) = invoked.zip(event.function)
                    && !are_synonyms(invoked, completed)
                {
                    return refuse(format!(
                        "the event completes :{completed}, which its process did not invoke; it invoked :{invoked}"
                    ));
                }
                index
            }
            (State::Idle, stage) => {
                self.has_invocations |= stage == Stage::Invoke;
                if stage != Stage::Invoke {
                    self.first_lone.get_or_insert_with(|| (at, subject()));
                }
                self.operation_count += 1;
                self.operation_count - 1
            }
        };
        if let Some((at, subject)) = self.first_lone.as_ref().filter(|_| self.has_invocations) {
            let problem = format!(
                "this completion {subject} has no invocation, which only a log without any :invoke may omit"
            );
            return Err(Fault { at: *at, problem });
        }
        *state = match event.stage {
            Stage::Invoke => {
                let functions = &mut self.functions;
                let intern = |name: &str| {
                    functions.get_index_of(name).unwrap_or_else(|| functions.insert_full(name.to_owned()).0)
                };
                State::Pending { index, function: event.function.map(intern) }
            }
            Stage::Info if process.is_some() => State::Crashed,
            _ => State::Idle,
        };
        Ok(index)
    }
}

fn are_synonyms(one: &str, other: &str) -> bool {
    one == other || Kind::named(one).is_some_and(|kind| Kind::named(other) == Some(kind))
}
