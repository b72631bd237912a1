//! Reads without locks: of one group at its last commit, of several at one time, of the past at the nearest replica.
use std::sync::Arc;

use distlab_components::store::tablet::Stamp;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, SortedMap, Value};

use super::{Client, SILENT, is_due};
use crate::spanner::Node;
use crate::spanner::message::{Keys, Msg, Query, Reply, Seen};

/// A read under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Looking {
    op: OpId,
    keys: Keys,
    parts: Vec<Part>,
    /// For how many rounds there was no answer.
    quiet: u32,
}

/// What one group is asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Part {
    group: u32,
    query: Arc<Query>,
    seen: Option<Arc<Seen>>,
    /// How many replicas were asked in vain.
    passed: u32,
}

impl Client {
    /// Asked to read keys as they are, or as they were at some time.
    pub(super) fn read(&mut self, cx: &mut Cx<'_, Node>, op: OpId, keys: Keys, past: Option<Stamp>) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        let mut groups: Vec<(u32, Vec<Arc<str>>)> = Vec::new();
        for key in keys.iter() {
            let Some(group) = self.group_of(key) else {
                return cx.reply_at_once(op, refuse("a key that belongs to no group"));
            };
            match groups.iter_mut().find(|(it, _)| *it == group) {
                Some((_, keys)) => keys.push(key.clone()),
                None => groups.push((group, vec![key.clone()])),
            }
        }
        if groups.is_empty() {
            return cx.reply_at_once(op, refuse("nothing to read"));
        }
        self.queries += 1;
        // What was asked before a crash may still be answered.
        let number = u64::from(cx.disk().incarnation) << 32 | u64::from(self.queries);
        let now = self.clock.now(cx.now()).filter(|_| groups.len() > 1);
        let (at, anywhere) = (past.or(now.map(|now| now.latest())), past.is_some());
        let part = |(group, keys): (u32, Vec<Arc<str>>)| Part {
            group,
            query: Arc::new(Query { number, keys: keys.into(), at, anywhere }),
            seen: None,
            passed: 0,
        };
        let parts: Vec<Part> = groups.into_iter().map(part).collect();
        if !anywhere {
            for part in &parts {
                self.awaited.entry(part.group).or_default().insert(number);
            }
        }
        self.reads.insert(number, Looking { op, keys, parts, quiet: 0 });
        self.look(cx, number, None);
        self.retry_later(cx);
    }

    /// Begins anew with reads that have asked groups whose keys have moved.
    pub(super) fn read_anew(&mut self, cx: &mut Cx<'_, Node>) {
        let is_wrong = |it: &Part| {
            it.seen.is_none() && it.query.keys.iter().any(|key| self.group_of(key) != Some(it.group))
        };
        let wrong = self.reads.iter().filter(|(_, it)| it.parts.iter().any(is_wrong));
        let wrong: Vec<u64> = wrong.map(|(number, _)| *number).collect();
        for number in wrong {
            let Some(Looking { op, keys, parts, .. }) = self.reads.remove(&number) else { continue };
            for awaited in self.awaited.values_mut() {
                awaited.remove(&number);
            }
            let past = parts.first().and_then(|it| it.query.at.filter(|_| it.query.anywhere));
            self.read(cx, op, keys, past);
        }
    }

    /// Asks for what a read still lacks: one group, or all.
    pub(super) fn look(&self, cx: &mut Cx<'_, Node>, number: u64, only: Option<u32>) {
        let Some(looking) = self.reads.get(&number) else { return };
        for part in looking.parts.iter().filter(|it| it.seen.is_none()) {
            let (group, query) = (part.group, &part.query);
            if only.is_some_and(|only| only != group) {
                continue;
            }
            if query.anywhere {
                if let Some(replica) = self.nearest(group, part.passed) {
                    cx.send_at_once(replica, Msg::Query { group, query: query.clone() });
                }
            } else {
                self.send(cx, group, || Msg::Query { group, query: query.clone() });
            }
        }
    }

    /// The nearest replica of a group; or, if some were asked in vain, the next.
    fn nearest(&self, group: u32, passed: u32) -> Option<NodeId> {
        let replicas = self.config.replicas(group);
        let is_near = |it: &NodeId| self.config.zones.contains(&(*it, self.zone));
        let first = replicas.iter().position(is_near).unwrap_or(0);
        let count = replicas.len().max(1);
        replicas.get((first + passed as usize) % count).copied()
    }

    /// A group has answered.
    pub(super) fn on_seen(&mut self, cx: &mut Cx<'_, Node>, seen: Arc<Seen>) {
        let number = seen.number;
        let Some(looking) = self.reads.get_mut(&number) else { return };
        let part = looking.parts.iter_mut().find(|it| it.group == seen.group && it.seen.is_none());
        let Some(part) = part else { return };
        if let Some(awaited) = self.awaited.get_mut(&seen.group) {
            awaited.remove(&number);
        }
        part.seen = Some(seen);
        looking.quiet = 0;
        if looking.parts.iter().any(|it| it.seen.is_none()) {
            return;
        }
        let Some(Looking { op, keys, parts, .. }) = self.reads.remove(&number) else { return };
        let each = parts.iter().filter_map(|it| Some((&it.query.keys, it.seen.as_ref()?)));
        let known: SortedMap<&Arc<str>, &Value> =
            each.flat_map(|(keys, seen)| keys.iter().zip(&seen.values)).collect();
        let values = keys.iter().map(|key| known.get(key).copied().cloned().unwrap_or_default()).collect();
        let stamp = parts.iter().filter_map(|it| it.seen.as_ref()).map(|it| it.stamp).max().unwrap_or(0);
        cx.reply(op, Reply::Values { stamp, values });
    }

    /// The time of a read is too long ago.
    pub(super) fn on_gone(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        if let Some(looking) = self.reads.remove(&number) {
            for awaited in self.awaited.values_mut() {
                awaited.remove(&number);
            }
            let reason = "its versions are not kept any more";
            cx.reply(looking.op, Reply::Refused { reason: reason.into() });
        }
    }

    /// Asks again for what was not answered. The groups whose leaders have been silent for long.
    pub(super) fn remind_reads(&mut self, cx: &mut Cx<'_, Node>) -> Vec<u32> {
        let (mut silent, mut due) = (Vec::new(), Vec::new());
        for (number, looking) in &mut self.reads {
            looking.quiet += 1;
            if !is_due(looking.quiet) {
                continue;
            }
            due.push(*number);
            for part in looking.parts.iter_mut().filter(|it| it.seen.is_none()) {
                part.passed += 1;
                if looking.quiet >= SILENT && !part.query.anywhere {
                    silent.push(part.group);
                }
            }
        }
        due.into_iter().for_each(|number| self.look(cx, number, None));
        silent
    }
}
