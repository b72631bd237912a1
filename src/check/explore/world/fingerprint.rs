//! State fingerprints. A fingerprint is the sum of the hashes of a state's parts, each mixed with the part's
//! position. Addition is commutative, so the order of the messages on an unordered link does not affect the
//! result.
use distlab_sim::Protocol;

use super::checker::Checker;
use super::hash::spread;
use super::state::{ANSWERED, BROKEN, CUT, MONITOR, NODES, NOT_INVOKED, OPEN};
use super::tables::hash_at;
use super::{Failure, WorldModel};

/// Tags in the high bits of a position, which keep the positions of different kinds of parts distinct.
const MONITORS: u64 = 1 << 60;
const VIOLATIONS: u64 = 2 << 60;
const REPLIES: u64 = 3 << 60;
const ORDERS: u64 = 4 << 60;
const MESSAGES: u64 = 5 << 60;

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    pub(super) fn hash(&self, words: &[u32], lane: u64) -> u64 {
        match lane {
            0 | 1 => self.lane(words, lane as usize),
            // Hashes for higher seeds are derived from the two stored 64-bit hashes.
            _ => spread(self.lane(words, 0) ^ spread(self.lane(words, 1) ^ spread(lane))),
        }
    }

    fn lane(&self, words: &[u32], lane: usize) -> u64 {
        let tables = &self.tables;
        let head = words[..=CUT].iter().fold(lane as u64, |hash, word| spread(hash ^ u64::from(*word)));
        let mut sum = head;
        sum = sum.wrapping_add(hash_at(&tables.monitors.get(words[MONITOR]).hash, lane, MONITORS));
        sum = sum.wrapping_add(hash_at(&tables.broken.get(words[BROKEN]).hash, lane, VIOLATIONS));
        // The hash of a local state already includes the node's id.
        for &local in &words[NODES..NODES + self.layout.nodes] {
            sum = sum.wrapping_add(tables.locals.get(local).hash[lane]);
        }
        for op in 0..self.layout.ops {
            sum = sum.wrapping_add(self.op_hash(words, op, lane));
        }
        let (mut before, mut order) = (u32::MAX, 0);
        for &[link, msg] in self.layout.messages(words) {
            order = if link == before && self.in_order(link) { order + 1 } else { 0 };
            before = link;
            let position = MESSAGES | order << 32 | u64::from(link);
            sum = sum.wrapping_add(hash_at(&tables.messages.get(msg).hash, lane, position));
        }
        spread(sum)
    }

    /// Returns the fingerprint of the state that results from applying the permutation with index `which`.
    pub(super) fn hash_renamed(
        &self,
        words: &[u32],
        lane: u64,
        which: usize,
    ) -> Result<u64, Failure<J::Error>> {
        Ok(match lane {
            0 | 1 => self.lane_renamed(words, lane as usize, which)?,
            _ => {
                let [zero, one] = [0, 1].map(|lane| self.lane_renamed(words, lane, which));
                spread(zero? ^ spread(one? ^ spread(lane)))
            }
        })
    }

    /// Computes the same hash as [`lane`](Self::lane), with the permutation `which` applied to every part of
    /// the state.
    fn lane_renamed(&self, words: &[u32], lane: usize, which: usize) -> Result<u64, Failure<J::Error>> {
        let (tables, renaming) = (&self.tables, &self.symmetry.renamings[which]);
        let cut = match words[CUT] >> 1 {
            0 => words[CUT],
            split => (renaming.splits[split as usize - 1] as u32 + 1) << 1 | words[CUT] & 1,
        };
        let head = words[..CUT].iter().chain([&cut]);
        let mut sum = head.fold(lane as u64, |hash, word| spread(hash ^ u64::from(*word)));
        sum = sum.wrapping_add(hash_at(&tables.monitors.get(words[MONITOR]).hash, lane, MONITORS));
        sum = sum.wrapping_add(hash_at(&tables.broken.get(words[BROKEN]).hash, lane, VIOLATIONS));
        for &local in self.layout.locals(words) {
            sum = sum.wrapping_add(self.renamed_local(local)?[which][lane]);
        }
        for op in 0..self.layout.ops {
            let word = words[self.layout.op(op)];
            let reply_hash = match word.checked_sub(ANSWERED) {
                Some(reply) => self.renamed_reply(reply)?[which],
                None if word == NOT_INVOKED => continue,
                None => [u64::from(word - OPEN); 2],
            };
            let position = renaming.ops[op] as u64;
            sum = sum.wrapping_add(hash_at(&reply_hash, lane, REPLIES | position));
            if self.setup.history {
                let before = self.layout.answered_before(words, op);
                let members = (0..self.layout.ops).filter(|it| before >> it & 1 != 0);
                let order = members.fold(0_u64, |set, it| set | 1 << renaming.ops[it]);
                sum = sum.wrapping_add(hash_at(&[order; 2], lane, ORDERS | position));
            }
        }
        let (mut before, mut order) = (u32::MAX, 0);
        for &[link, msg] in self.layout.messages(words) {
            order = if link == before && self.in_order(link) { order + 1 } else { 0 };
            before = link;
            let position = MESSAGES | order << 32 | u64::from(renaming.link(link));
            sum = sum.wrapping_add(hash_at(&self.renamed_message(msg)?[which], lane, position));
        }
        Ok(spread(sum))
    }

    fn op_hash(&self, words: &[u32], op: usize, lane: usize) -> u64 {
        let word = words[self.layout.op(op)];
        if word == NOT_INVOKED {
            return 0;
        }
        let reply_hash = match word.checked_sub(ANSWERED) {
            Some(reply) => self.tables.replies.get(reply).hash,
            None => [u64::from(word - OPEN); 2],
        };
        let hash = hash_at(&reply_hash, lane, REPLIES | op as u64);
        if !self.setup.history {
            return hash;
        }
        let order = self.layout.answered_before(words, op);
        hash.wrapping_add(hash_at(&[order; 2], lane, ORDERS | op as u64))
    }
}
