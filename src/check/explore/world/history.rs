//! Converts the operations of a state to a history for the consistency checkers.
//!
//! A state has no timestamps. For each operation it stores only which others had completed before its
//! invocation. That is all the checkers need, so the history gets synthetic timestamps that encode exactly
//! this order.
use distlab_sim::{History, NO_LOAD, Op, Protocol, Time};

use super::hash::spread;
use super::state::ANSWERED;
use super::tables::hash_at;
use super::view::View;

impl<P: Protocol> View<'_, P> {
    /// Returns all invoked operations, including those from before the search, in the form that a world
    /// records. Returns `None` unless [`Setup::history`](super::Setup::history) is set.
    pub fn history(&self) -> Option<History<P>> {
        if !self.history {
            return None;
        }
        let mut ops: Vec<Op<P>> = self.past.ops().iter().cloned().collect();
        let past = ops.len() as u64;
        let (called, answered) = self.times();
        // Event numbers of the search follow those of the earlier history.
        let event = |time: Time| self.past.events().saturating_add(time.saturating_sub(self.now));
        for (at, asked) in self.operations().enumerate() {
            let answer = asked.reply.map(|reply| (answered[at], reply.clone()));
            let known = ops.get_mut(usize::try_from(asked.id.0).unwrap_or(usize::MAX));
            match known.filter(|_| asked.id.0 < past) {
                Some(op) => (op.answer, op.events.1) = (answer, event(answered[at])),
                None if asked.asked => {
                    let mut op = Op::new(asked.node, NO_LOAD, called[at], asked.call.clone());
                    (op.answer, op.events) = (answer, (event(called[at]), event(answered[at])));
                    ops.push(op);
                }
                None => {}
            }
        }
        Some(ops.into_iter().collect())
    }

    /// Returns a hash of [`history`](Self::history), for caching the verdicts of consistency checks.
    pub fn history_hash(&self) -> u64 {
        let op = |at: usize| {
            let word = self.words[self.layout.op(at)];
            let answer = match word.checked_sub(ANSWERED) {
                Some(reply) => self.tables.replies.get(reply).hash,
                None => [u64::from(word); 2],
            };
            let before = if self.history { self.layout.answered_before(self.words, at) } else { 0 };
            hash_at(&answer, 0, at as u64) ^ spread(before)
        };
        (0..self.layout.ops).fold(0, |hash, at| spread(hash ^ op(at)))
    }

    /// Returns the synthetic invocation and completion times of each operation.
    fn times(&self) -> (Vec<Time>, Vec<Time>) {
        let count = self.layout.ops;
        let (mut called, mut answered) = (vec![self.now; count], vec![Time::MAX; count]);
        let word = |at: usize| self.words[self.layout.op(at)];
        let before = |at: usize| self.layout.answered_before(self.words, at);
        let mut order: Vec<usize> = (0..count).filter(|at| word(*at) > 0).collect();
        order.sort_by_key(|at| (before(*at).count_ones(), *at));
        let mut clock = self.now;
        let mut tick = || {
            clock += 1;
            clock
        };
        for at in order {
            for other in (0..count).filter(|other| before(at) >> other & 1 != 0) {
                if answered[other] == Time::MAX {
                    answered[other] = tick();
                }
            }
            called[at] = tick();
        }
        for other in (0..count).filter(|other| word(*other) >= ANSWERED) {
            if answered[other] == Time::MAX {
                answered[other] = tick();
            }
        }
        (called, answered)
    }
}
