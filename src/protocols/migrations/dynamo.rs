//! Up to version 0.8.0, a Dynamo server stored its refused writes among the facts of its membership.
//!
//! Each refusal took two topics from `FIRST_TOPIC` on: one for its client and lane, and one for its sequence number.
//! A [`Write::Facts`] replaced the membership and all refusals, and changed either the membership or one refusal.
use std::sync::Arc;

use distlab_data::Deserialize;
use distlab_sim::{NodeId, SortedMap};

use crate::dynamo::members::{Fact, Facts, Topic};
use crate::dynamo::{Disk, Hint, Record, Refusals, RingKey, ShardedMap, Write};

/// The number of the first topic that holds a refusal. No membership change reaches it.
const FIRST_TOPIC: u32 = 1 << 31;

/// Removes the refusals from stored facts, and returns them.
fn take_refusals(facts: &mut Facts) -> Refusals {
    let mut take_pair = |number| {
        let topic = Topic::Change(number);
        let &Fact::Progress(first, second) = facts.get(&topic)? else { return None };
        Arc::make_mut(facts).remove(&topic);
        Some((first, second))
    };
    let refusal = |number| {
        let ((client, lane), (high, low)) = (take_pair(number)?, take_pair(number + 1)?);
        Some(((NodeId(client), lane), u64::from(high) << 32 | u64::from(low)))
    };
    (FIRST_TOPIC..).step_by(2).map_while(refusal).collect()
}

/// A disk as any version has stored it.
#[derive(Deserialize)]
pub(crate) struct SavedDisk {
    lives: u32,
    blank: u32,
    turn: u32,
    facts: Facts,
    copies: ShardedMap<Record>,
    #[serde(with = "distlab_data::shared")]
    hints: Arc<SortedMap<RingKey, Hint>>,
    #[serde(default)]
    refused: Refusals,
}

impl From<SavedDisk> for Disk {
    fn from(SavedDisk { lives, blank, turn, mut facts, copies, hints, mut refused }: SavedDisk) -> Self {
        refused.extend(take_refusals(&mut facts));
        Self { lives, blank, turn, facts, copies, hints, refused, nothing: () }
    }
}

/// Upgrades a write in the log of a live node, and returns the writes that must follow it.
///
/// A log needs no version for this, and may go on with new writes: those never have a refusal among their facts, and
/// no write in a log removes one.
pub fn upgrade_logged(write: &mut Write) -> Vec<Write> {
    let Write::Facts(facts) = write else { return Vec::new() };
    take_refusals(facts).into_iter().map(|(lane, seq)| Write::Refusal(lane, Some(seq))).collect()
}

/// Upgrades the undo records of the unsynced writes of `disk`, which are given newest first.
pub fn upgrade_undo_log<'a>(disk: &Disk, records: impl Iterator<Item = &'a mut Write>) {
    let (mut facts_after, mut refused_after) = (disk.facts.clone(), disk.refused.clone());
    for record in records {
        let Write::Facts(facts) = record else { continue };
        let refused = take_refusals(facts);
        if *facts != facts_after {
            facts_after = facts.clone();
        } else if let Some((lane, _)) =
            refused_after.iter().find(|(lane, seq)| refused.get(lane) != Some(seq))
        {
            *record = Write::Refusal(*lane, refused.get(lane).copied());
            refused_after = refused;
        }
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::Storage;

    use super::*;

    /// The step that a member has reached, and the refusals as (client, lane, sequence number).
    type State = (u32, &'static [(u32, u32, u64)]);

    const LARGE: u64 = 3 << 32 | 1;
    const STATES: [State; 6] = [
        (1, &[]),
        (1, &[(7, 0, 5)]),
        (2, &[(7, 0, 5)]),
        (2, &[(7, 0, 5), (4, 1, LARGE)]),
        (2, &[(7, 0, 6), (4, 1, LARGE)]),
        (3, &[(7, 0, 6), (4, 1, LARGE)]),
    ];

    fn old_write((step, refusals): State) -> Write {
        let mut facts = Arc::unwrap_or_clone(disk((step, &[])).facts);
        for (&(client, lane, seq), number) in refusals.iter().zip((FIRST_TOPIC..).step_by(2)) {
            facts.insert(Topic::Change(number), Fact::Progress(client, lane));
            facts.insert(Topic::Change(number + 1), Fact::Progress((seq >> 32) as u32, seq as u32));
        }
        Write::Facts(Arc::new(facts))
    }

    fn disk((step, refusals): State) -> Disk {
        let facts = Arc::new([(Topic::Progress(NodeId(0)), Fact::Progress(1, step))].into_iter().collect());
        let refused = refusals.iter().map(|&(client, lane, seq)| ((NodeId(client), lane), seq)).collect();
        Disk { facts, refused, ..Disk::default() }
    }

    fn replay(disk: &mut Disk, mut write: Write) {
        let following = upgrade_logged(&mut write);
        for write in [write].into_iter().chain(following) {
            disk.apply(write);
        }
    }

    #[test]
    fn an_old_log_can_go_on_with_new_writes() {
        let mut replayed = Disk::default();
        for state in STATES {
            replay(&mut replayed, old_write(state));
            assert_eq!(replayed, disk(state));
        }
        replay(&mut replayed, Write::Refusal((NodeId(7), 0), Some(9)));
        replay(&mut replayed, Write::Facts(disk((0, &[])).facts));
        assert_eq!(replayed, disk((0, &[(7, 0, 9), (4, 1, LARGE)])));
    }

    #[test]
    fn each_old_undo_record_restores_the_disk_before_its_write() {
        let [earlier @ .., last] = STATES;
        let (mut content, mut records) = (disk(last), earlier.map(old_write));
        upgrade_undo_log(&content, records.iter_mut().rev());
        for (record, state) in records.into_iter().zip(earlier).rev() {
            content.apply(record);
            assert_eq!(content, disk(state));
        }
    }

    #[test]
    fn an_old_disk_has_its_refusals_apart_from_its_facts() {
        let mut old = Disk::default();
        old.apply(old_write(STATES[5]));
        assert_eq!(distlab_data::read(&distlab_data::write(&old).unwrap()), Ok(disk(STATES[5])));
    }
}
