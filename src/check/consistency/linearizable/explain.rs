//! Explains why a search found no linearization.
//!
//! The furthest event of a search is the first violation only if the object does not [look
//! ahead](Object::looks_ahead). Otherwise the search may stop at a correct operation, and its states are not
//! all that the object can have had. The first violation is then the end of the shortest failing prefix.
use distlab_sim::Outcome;

use super::patterns;
use super::search::DeadEnd;
use super::timeline::Timeline;
use crate::consistency::history::{History, Kind, NEVER, NULL};
use crate::consistency::spec::{Object, Spec};
use crate::consistency::verdict::Flaw;

/// Maximum number of preceding updates, and of following reads, that are listed as culprits.
const MAX_CULPRITS: usize = 6;

/// Maximum number of characters of a state to show.
const MAX_STATE_CHARS: usize = 60;

/// The words by which a reason says that a search failed, if it has no more specific cause to give.
pub const NO_LEGAL_ORDER: &str = "have no legal order";

/// The words by which a reason names the operation at which a search ended, although it may be a correct one.
pub const SEARCH_ENDED: &str = "The search got no further than";

/// A function that returns whether a history is linearizable, or `None` if that is too expensive to decide.
pub type Decide<'a> = &'a dyn Fn(&History) -> Option<bool>;

/// The operations on one object, for which a search found no linearization.
pub struct Failed<'a, O> {
    pub history: &'a History,
    /// The built-in specification with its checker, or `None` for a user-defined one.
    pub built_in: Option<(&'a Spec, Decide<'a>)>,
    pub rows: &'a [u32],
    pub object: &'a O,
    pub line: &'a Timeline,
}

impl<O: Object> Failed<'_, O> {
    /// Builds the violation.
    pub fn explain(&self, stuck: &DeadEnd) -> Flaw {
        let (history, line) = (self.history, self.line);
        let event = match self.built_in {
            Some((_, decide)) if self.object.looks_ahead() => self.first_violation(stuck.event, decide),
            _ => Some(stuck.event),
        };
        let Some(event) = event else {
            let row = self.rows[stuck.op as usize];
            let reason = format!(
                "The operations {NO_LEGAL_ORDER} that respects real time. {SEARCH_ENDED} {}.",
                with_process(history, row)
            );
            return self.with_context(flaw("not linearizable", reason, vec![row]), stuck.event);
        };
        let row = self.rows[line.events[event] as usize / 2];
        let found = match self.built_in.and_then(|(spec, _)| patterns::find(history, spec, row)) {
            Some(found) if found.anomaly != "stale read" => return found,
            Some(found) => found,
            None if self.object.looks_ahead() => {
                let reason = format!(
                    "{} cannot be explained: the operations up to its return {NO_LEGAL_ORDER}.",
                    with_process(history, row)
                );
                flaw("not linearizable", reason, vec![row])
            }
            None => self.with_states(stuck),
        };
        self.with_context(found, event)
    }

    /// Builds the violation that lists the states in which the object can have been.
    fn with_states(&self, stuck: &DeadEnd) -> Flaw {
        let (history, row) = (self.history, self.rows[stuck.op as usize]);
        let mut states: Vec<String> = vec![];
        for state in &stuck.states {
            let text = truncate(self.object.show(history, *state));
            if !states.contains(&text) {
                states.push(text);
            }
        }
        let object = self.object_name(row as usize);
        let problem = match self.line.observes[stuck.op as usize] {
            true => "cannot be explained",
            false => "has no valid linearization point",
        };
        let (what, states) = (with_process(history, row), states.join(" or "));
        let mut reason = match stuck.has_more_states {
            true => {
                format!("{what} {problem}: before it returned, {object} can have been {states}, among others")
            }
            false => format!("{what} {problem}: before it returned, {object} can only have been {states}"),
        };
        let is_omitted = |op: usize| {
            self.line.deadline[op] == NEVER
                && history.invoked[self.rows[op] as usize] < history.completed[row as usize]
                && !self.line.observes[op]
                && !self.object.is_relevant(op as u32)
        };
        if !stuck.has_more_states && (0..self.rows.len()).any(is_omitted) {
            reason += ", apart from indeterminate updates that nothing observed";
        }
        let is_stale = is_read(history, row) && stuck.was_legal_earlier;
        flaw(if is_stale { "stale read" } else { "not linearizable" }, reason + ".", vec![row])
    }

    /// Returns the name of the object whose states the search for `row` has visited.
    fn object_name(&self, row: usize) -> String {
        let (history, mut rows) = (self.history, self.rows.iter().map(|row| *row as usize));
        let key = history.key[row];
        let name = match key != NULL && rows.all(|other| history.key[other] == key) {
            true => history.show(key),
            false => String::from("the object"),
        };
        let is_whole_read =
            |row: usize| history.kind[row] == Kind::READ && history.status[row] == Outcome::Ok;
        match self.built_in {
            Some((Spec::Bank(_), _)) => String::from("the balances"),
            // Without a read of any whole set, each element is an object of its own.
            Some((Spec::Set, _)) if !(0..history.len()).any(is_whole_read) => {
                format!("{name}, without its other elements,")
            }
            _ => name,
        }
    }

    /// Returns the first return event, at or after `from`, that ends a prefix without a linearization.
    /// Returns `None` if a prefix cannot be decided. Checks O(log n) prefixes.
    fn first_violation(&self, from: usize, decide: Decide<'_>) -> Option<usize> {
        let events = &self.line.events;
        let returns: Vec<usize> = (from..events.len()).filter(|event| events[*event] % 2 == 1).collect();
        let (mut low, mut high, mut step) = (0, returns.len().checked_sub(1)?, 0);
        while low < high {
            // The violation is usually near, so the steps start small.
            let middle = (low + step).min((low + high) / 2);
            match decide(&self.prefix(returns[middle]))? {
                true => (low, step) = (middle + 1, 2 * step + 1),
                false => high = middle,
            }
        }
        Some(returns[low])
    }

    /// Returns the history up to a return event. Updates that are pending then are indeterminate.
    fn prefix(&self, event: usize) -> History {
        let end = self.line.deadline[self.line.events[event] as usize / 2];
        let matters = |op: &usize| {
            self.history.invoked[self.rows[*op] as usize] < end
                && (self.line.deadline[*op] <= end || !self.line.observes[*op])
        };
        let rows: Vec<u32> = (0..self.rows.len()).filter(matters).map(|op| self.rows[op]).collect();
        let mut prefix = self.history.select(&rows);
        for row in 0..prefix.len() {
            if prefix.completed[row] > end {
                (prefix.completed[row], prefix.status[row], prefix.result[row]) =
                    (NEVER, Outcome::Info, NULL);
            }
        }
        prefix
    }

    /// Adds the operations around a return event to the culprits: those that are pending, the last updates
    /// and, if an update returns, the next reads.
    fn with_context(&self, mut flaw: Flaw, event: usize) -> Flaw {
        let (events, line) = (&self.line.events, self.line);
        let returning = events[event] as usize / 2;
        let is_read = |op: &u32| line.observes[*op as usize];
        let of_type = |events: &[u32], parity: u32| -> Vec<u32> {
            events.iter().filter(|event| *event % 2 == parity).map(|event| event / 2).collect()
        };
        let mut ops = of_type(&events[..event], 0);
        ops.retain(|op| line.deadline[*op as usize] > line.deadline[returning]);
        ops.extend(
            of_type(&events[..event], 1).into_iter().rev().filter(|op| !is_read(op)).take(MAX_CULPRITS),
        );
        if !line.observes[returning] {
            ops.extend(of_type(&events[event..], 1).into_iter().filter(is_read).take(MAX_CULPRITS));
        }
        let named = flaw.culprits.clone();
        flaw.culprits
            .extend(ops.into_iter().map(|op| self.rows[op as usize]).filter(|row| !named.contains(row)));
        flaw
    }
}

/// Returns `true` if the operation only reads.
pub fn is_read(history: &History, row: u32) -> bool {
    matches!(history.kind[row as usize], Kind::READ | Kind::CONTAINS | Kind::SCAN)
}

/// Builds a violation that is not a cycle.
pub fn flaw(anomaly: &str, reason: String, culprits: Vec<u32>) -> Flaw {
    Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() }
}

/// Formats an operation with its name: `read(x) -> 0 by C2#7`.
pub fn with_process(history: &History, row: u32) -> String {
    format!("{} by {}", history.describe_short(row as usize), history.transaction_name(row))
}

/// Truncates a long text to its end, which is the part in which states usually differ.
fn truncate(text: String) -> String {
    let length = text.chars().count();
    if length <= MAX_STATE_CHARS {
        return text;
    }
    let end: String = text.chars().skip(length - MAX_STATE_CHARS).collect();
    format!("...{end}")
}
