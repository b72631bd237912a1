//! Summarizes the timers, faults and requests of a run for a swarm.
use std::borrow::Cow;

use distlab_sim::{Fault, History, Label, NodeId, Outcome, Probability, Time, label};
use indexmap::IndexMap;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PySet};
use rustc_hash::FxBuildHasher;

use super::Inner;
use crate::actor::{Actor, Call, Timer};

/// Returns the kind of a timer: `work` for `("work", 17)`, and `retry-*` for `"retry-17"` or `"retry-alice"` if that is
/// one of the sorted `nodes`.
pub fn timer_kind(timer: &Timer, nodes: &[String]) -> Label {
    let is_node = |word: &str| nodes.binary_search_by(|node| node.as_str().cmp(word)).is_ok();
    match timer {
        Timer::Builtin(timer) => Cow::Borrowed(label(timer)),
        Timer::Python(timer) => match timer.first_text(&is_node) {
            Some(text) => Cow::Owned(without_identifiers(text, &is_node)),
            None => Cow::Borrowed(timer.kind()),
        },
    }
}

/// Replaces the words of a name that have digits or name a node with `*`. The first word keeps its leading letters, and
/// a single digit after them, as in `phase2`.
fn without_identifiers(name: &str, is_node: &dyn Fn(&str) -> bool) -> String {
    if name.bytes().all(|byte| byte.is_ascii_alphabetic()) {
        return name.to_owned();
    }
    let is_separator = |letter: char| !letter.is_alphanumeric();
    let mut kind = String::with_capacity(name.len());
    for (index, piece) in name.split_inclusive(is_separator).enumerate() {
        let word = piece.trim_end_matches(is_separator);
        let kept = match word.bytes().position(|byte| byte.is_ascii_digit()) {
            None if index == 0 || !is_node(word) => word.len(),
            Some(digit @ 1..) if index == 0 && !is_node(word) => digit + usize::from(digit + 1 == word.len()),
            _ => 0,
        };
        kind.extend([&word[..kept], if kept < word.len() { "*" } else { "" }, &piece[word.len()..]]);
    }
    kind
}

/// Returns the names of the hazards that a fault is an instance of.
fn hazards_of(fault: &Fault) -> Vec<&'static str> {
    match fault {
        Fault::Crash { lose_unsynced: false, .. } => vec!["process_crash"],
        Fault::Crash { torn: true, .. } => vec!["torn_crash"],
        Fault::Cut { oneway: true, .. } => vec!["oneway_cut"],
        Fault::DiskLie { .. } => vec!["disk_lies"],
        Fault::Weather { weather, .. } => {
            let effects = [
                (weather.loss != Probability::NEVER).then_some("lossy"),
                (weather.duplicate != Probability::NEVER).then_some("duplicates"),
                (weather.corrupt != Probability::NEVER).then_some("corrupt"),
                weather.delay.is_some().then_some("delay"),
            ];
            effects.into_iter().flatten().collect()
        }
        _ => vec![label(fault)],
    }
}

/// Returns the hazards that struck, each with the number of nodes in its groups if it is a partition, and otherwise 0.
fn struck(faults: &[(Time, Fault)]) -> Vec<(&'static str, usize)> {
    let is_cut = |fault: &Fault| matches!(fault, Fault::Cut { oneway: false, .. });
    let mut found = Vec::new();
    for episode in faults.chunk_by(|one, next| one.0 == next.0 && is_cut(&one.1) && is_cut(&next.1)) {
        let (names, size) = match episode {
            [(_, Fault::Partition { groups })] => (vec!["partition"], groups.iter().map(Vec::len).sum()),
            [(_, fault)] if fault.repair().is_none() => continue,
            [(_, fault)] => (hazards_of(fault), 0),
            _ => (vec!["ring"], 0), // no other hazard cuts several links at once
        };
        for name in names {
            if !found.contains(&(name, size)) {
                found.push((name, size));
            }
        }
    }
    found
}

impl Inner {
    /// Ends the record of timers and faults, and converts it. The stub `_core.pyi` describes the result.
    pub fn take_activity<'py>(&mut self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyDict>>> {
        let Some(activity) = self.world.take_activity() else { return Ok(None) };
        let (timers, failed, aimed) = (PyList::empty(py), PySet::empty(py)?, PyList::empty(py));
        for (id, kinds) in (0..).map(NodeId).zip(&activity.timers) {
            let class = match self.world.node(id).spawned().core() {
                Actor::Builtin(node) => Some(label(node)),
                Actor::Python(_) => None,
                _ => continue,
            };
            for kind in kinds {
                let lengths = (kind.shortest, kind.longest, kind.longest_fired);
                timers.append((self.env.names.get(id), class, &*kind.name, lengths, kind.has_fired))?;
            }
        }
        for (_, fault) in &activity.faults {
            if let Fault::Crash { node, .. } | Fault::Wipe { node } | Fault::Pause { node } = fault {
                failed.add(self.env.names.get(*node))?;
            }
        }
        for (fault, role, has_hit) in &activity.aimed {
            hazards_of(fault).into_iter().try_for_each(|name| aimed.append((name, role, has_hit)))?;
        }
        let found = PyDict::new(py);
        found.set_item("timers", timers)?;
        found.set_item("struck", struck(&activity.faults))?;
        found.set_item("failed", failed)?;
        found.set_item("aimed", aimed)?;
        Ok(Some(found))
    }
}

/// Returns each kind of request with the numbers of its requests and successes, in the order of first use.
pub fn request_kinds(history: &History<Actor>) -> Vec<(Label, u64, u64)> {
    let mut kinds: IndexMap<Label, (u64, u64), FxBuildHasher> = IndexMap::default();
    for op in history.iter_from(0) {
        let kind = match op.call {
            Call::Python(call) => Cow::Borrowed(call.kind()),
            _ => op.describe().kind,
        };
        let (requests, successes) = kinds.entry(kind).or_default();
        *requests += 1;
        *successes += u64::from(op.outcome() == Outcome::Ok);
    }
    kinds.into_iter().map(|(kind, (requests, successes))| (kind, requests, successes)).collect()
}
