//! The incarnation numbers of nodes in the model.
//!
//! Counting a node's starts makes its states after each restart new ones, and their number infinite if crashes
//! are unlimited. Most protocols never read the count, so a search begins with only its parity, which lets
//! invariants detect a restart. If a handler then reads a number that the parity may not determine, the search
//! begins again with exact counts.
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use distlab_sim::{NodeId, Protocol, WorldSnapshot};

use super::checker::Checker;
use super::handler::HandlerRun;
use super::local::Local;
use super::{Budget, WorldModel};

/// The incarnation numbers at the start of a search, and the way in which further starts are counted.
pub(super) struct Incarnations {
    /// The incarnation of each node at the start of the search.
    initial: Vec<u32>,
    /// Whether `Local::starts` is the number of starts, and not only its parity.
    are_counted: AtomicBool,
    /// Whether a handler of a node that can crash has read its incarnation number.
    were_read: AtomicBool,
}

impl Incarnations {
    /// Counts from the beginning if crash notices carry the numbers (`watching`), or if that adds no states
    /// because no node can start twice.
    pub fn new<P: Protocol>(snapshot: &WorldSnapshot<P>, budget: &Budget, watching: bool) -> Self {
        let all_are_up = snapshot.nodes.iter().all(|node| node.state.is_some());
        let starts_once = budget.crashes == Some(0)
            || budget.recoveries == Some(0)
            || all_are_up && (budget.crashes == Some(1) || budget.recoveries == Some(1));
        Self {
            initial: snapshot.nodes.iter().map(|node| node.incarnation).collect(),
            are_counted: AtomicBool::new(watching || starts_once),
            were_read: AtomicBool::new(false),
        }
    }

    pub fn are_counted(&self) -> bool {
        self.are_counted.load(Relaxed)
    }

    /// Returns `true` if a handler may have read a wrong number.
    pub fn must_be_counted(&self) -> bool {
        self.were_read.load(Relaxed) && !self.are_counted()
    }

    /// Counts starts exactly from now on.
    pub fn count(&self) {
        self.are_counted.store(true, Relaxed);
    }

    /// Returns the value of `Local::starts` after one more start.
    pub fn after_start(&self, starts: u32) -> u32 {
        if self.are_counted() { starts + 1 } else { 1 - starts }
    }

    /// Returns the value of `Local::starts` with which `node` has this incarnation number. It wraps around, so
    /// symmetry reduction never merges nodes with different numbers.
    pub fn starts_to_reach(&self, node: NodeId, incarnation: u32) -> u32 {
        incarnation.wrapping_sub(self.initial[node.index()])
    }
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Returns the node's incarnation, as reported by [`Cx::boots`](distlab_sim::Cx::boots).
    pub(super) fn incarnation(&self, local: &Local<P>) -> u32 {
        self.incarnations.initial[local.node.index()] + local.starts
    }

    /// Records whether a handler of `node` has read its incarnation number.
    pub(super) fn note_incarnation_read(&self, node: NodeId, run: &HandlerRun<P>) {
        if run.incarnation_read && self.crashable[node.index()] {
            self.incarnations.were_read.store(true, Relaxed);
        }
    }
}
