//! The persistent record of refused writes.
//!
//! A write that has failed must never take effect, not even if a duplicate of its request arrives after a restart.
//! So a server stores the last refused write of each client lane before it responds.
//!
//! The released types of the disk cannot be extended, so the records are among its facts, under numbers that no
//! membership change reaches. Each takes two facts: its client and lane, and its sequence number. They are never
//! gossiped.
use distlab_components::answered::Session;

use super::*;
use crate::dynamo::members::Facts;

/// The number of the first topic that holds a refusal.
const FIRST_TOPIC: u32 = 1 << 31;

fn is_refusal(topic: &Topic) -> bool {
    matches!(topic, Topic::Change(FIRST_TOPIC..))
}

/// Iterates over the last refused write of each lane.
pub(super) fn refused_writes(stored: &Facts) -> impl Iterator<Item = Session> {
    let pair = |number| match stored.get(&Topic::Change(number))? {
        Fact::Progress(first, second) => Some((*first, *second)),
        Fact::Change(_) => None,
    };
    (FIRST_TOPIC..).step_by(2).map_while(move |number| {
        let ((client, lane), (high, low)) = (pair(number)?, pair(number + 1)?);
        Some(Session { client: NodeId(client), lane, seq: u64::from(high) << 32 | u64::from(low) })
    })
}

/// Persists that a write was refused, unless a later one of its lane was.
pub(super) fn persist_refusal(cx: &mut Cx<'_, Node>, &Session { client, lane, seq }: &Session) {
    let (mut stored, mut number) = (cx.disk().facts.clone(), FIRST_TOPIC);
    for refused in refused_writes(&stored) {
        if (refused.client, refused.lane) != (client, lane) {
            number += 2;
        } else if refused.seq < seq {
            break;
        } else {
            return;
        }
    }
    let facts = Arc::make_mut(&mut stored);
    facts.insert(Topic::Change(number), Fact::Progress(client.0, lane));
    facts.insert(Topic::Change(number + 1), Fact::Progress((seq >> 32) as u32, seq as u32));
    cx.write(Write::Facts(stored));
}

/// Returns the stored facts that concern the membership.
pub(super) fn membership(stored: &Facts) -> Facts {
    if !stored.contains_key(&Topic::Change(FIRST_TOPIC)) {
        return stored.clone();
    }
    let facts = stored.iter().filter(|(topic, _)| !is_refusal(topic));
    Arc::new(facts.map(|(topic, fact)| (*topic, fact.clone())).collect())
}

/// Persists the facts of the membership if they have changed, and keeps the refusals.
pub(super) fn persist_membership(cx: &mut Cx<'_, Node>, facts: &Facts) {
    if membership(&cx.disk().facts) == *facts {
        return;
    }
    let mut all = facts.clone();
    for (topic, fact) in cx.disk().facts.iter().filter(|(topic, _)| is_refusal(topic)) {
        Arc::make_mut(&mut all).insert(*topic, fact.clone());
    }
    cx.write(Write::Facts(all));
}
