//! The cost and the priority of a request, which all of its tries share.
//!
//! They travel in a prefix of the request's key, so that other requests and their messages stay as small as they are:
//! `\0class,cost,priority\0key`. Each number may be left out, and so may `\0key`. The client draws what the prefix of
//! a call lacks from its [`Classes`].
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{RandomDuration, SortedMap, Span};

use super::Context;

/// The key of a forward that cancels the earlier one with its id. No client sends a prefix with a class.
pub(super) const CANCEL: &str = "\0cancel,,";

/// The numbers in the prefix of a key.
#[derive(Clone, Copy, Default)]
pub(super) struct Demand {
    class: Option<u32>,
    /// The service time at a server of normal speed, in nanoseconds. A range is written as `min..max`.
    pub cost: Option<Span>,
    /// Waiting requests of a higher priority go first.
    pub priority: Option<i32>,
}

/// The classes of a client's requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Classes {
    /// The distribution of the cost, and the priority, of each class.
    all: Vec<(Option<RandomDuration>, i32)>,
    /// The index of a key's class; 0 for other keys.
    by_key: SortedMap<Arc<str>, u32>,
}

impl Classes {
    /// Returns the key that the tries of a request carry, after drawing its cost.
    pub(super) fn draw(&self, cx: &mut Context<'_>, key: Option<Arc<str>>) -> Option<Arc<str>> {
        if self.all.is_empty() && !key.as_deref().is_some_and(|key| key.starts_with('\0')) {
            return key;
        }
        let (own, key) = split(key.as_deref());
        let class = own.class.or_else(|| self.by_key.get(key?).copied()).unwrap_or(0);
        let class = self.all.get(class as usize);
        let cost = match own.cost.or_else(|| Some(cx.draw(class?.0.as_ref()?))) {
            Some(Span { min, max }) if min < max => format!("{min}..{max}"),
            cost => cost.map(|cost| cost.min.to_string()).unwrap_or_default(),
        };
        let priority = own.priority.or(class.map(|(_, priority)| *priority)).unwrap_or(0);
        let separator = if key.is_some() { "\0" } else { "" };
        Some(format!("\0,{cost},{priority}{separator}{}", key.unwrap_or_default()).into())
    }
}

/// Returns the demand in a key, and the key as its user gave it.
pub(super) fn split(key: Option<&str>) -> (Demand, Option<&str>) {
    key.and_then(split_prefix).unwrap_or((Demand::default(), key))
}

/// Returns a key as its user gave it.
pub(super) fn plain_key(key: Option<&Arc<str>>) -> Option<Arc<str>> {
    split_prefix(key?).map_or_else(|| key.cloned(), |(_, key)| key.map(Arc::from))
}

fn split_prefix(key: &str) -> Option<(Demand, Option<&str>)> {
    let mut parts = key.strip_prefix('\0')?.splitn(2, '\0');
    let mut numbers = parts.next()?.split(',');
    let (class, cost, priority) = (numbers.next()?, numbers.next()?, numbers.next()?);
    let (min, max) = cost.split_once("..").unwrap_or((cost, cost));
    let cost =
        min.parse().ok().zip(max.parse().ok()).map(|(min, max): (u64, u64)| Span { min, max: max.max(min) });
    Some((Demand { class: class.parse().ok(), cost, priority: priority.parse().ok() }, parts.next()))
}
