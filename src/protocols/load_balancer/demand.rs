//! The cost and the priority of a request, which all of its tries share.
//!
//! A client finds them from the request's key, in its [`Classes`]. A request can also name them itself, with a prefix
//! of its key: `\0class,cost,priority\0key`. Each number may be left out, and so may `\0key`.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{RandomDuration, SortedMap, Span};

use super::Context;

/// What a request asks of a server, if that is not the server's own work at priority 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Demand {
    /// The service time at a server of normal speed.
    pub cost: Option<Span>,
    /// Waiting requests of a higher priority go first.
    pub priority: i32,
    /// Whether the forward with this id is no longer wanted.
    pub is_cancelled: bool,
}

/// Returns the priority of a request.
pub(super) fn priority(demand: Option<&Demand>) -> i32 {
    demand.map_or(0, |demand| demand.priority)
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
    /// Returns the key of a request without its prefix, and draws the request's demand.
    pub(super) fn draw(
        &self,
        cx: &mut Context<'_>,
        key: Option<Arc<str>>,
    ) -> (Option<Arc<str>>, Option<Arc<Demand>>) {
        let (own, key) = match key.as_deref().and_then(split_prefix) {
            Some((own, key)) => (own, key.map(Arc::from)),
            None if self.all.is_empty() => return (key, None),
            None => (Prefix::default(), key),
        };
        let class = own.class.or_else(|| self.by_key.get(key.as_ref()?).copied()).unwrap_or(0);
        let class = self.all.get(class as usize);
        let cost = own.cost.map(Span::exactly).or_else(|| Some(cx.draw(class?.0.as_ref()?)));
        let priority = own.priority.or(class.map(|(_, priority)| *priority)).unwrap_or(0);
        (key, Some(Arc::new(Demand { cost, priority, is_cancelled: false })))
    }
}

/// Returns the key of a request as its user gave it.
pub(super) fn plain_key(key: Option<&Arc<str>>) -> Option<Arc<str>> {
    let key = key?;
    split_prefix(key).map_or_else(|| Some(key.clone()), |(_, key)| key.map(Arc::from))
}

/// The numbers in the prefix of a key.
#[derive(Default)]
struct Prefix {
    class: Option<u32>,
    /// The cost in nanoseconds.
    cost: Option<u64>,
    priority: Option<i32>,
}

/// Returns the prefix and the rest of a key, or `None` if it has no prefix.
fn split_prefix(key: &str) -> Option<(Prefix, Option<&str>)> {
    let mut parts = key.strip_prefix('\0')?.splitn(2, '\0');
    let mut numbers = parts.next()?.split(',');
    let (class, cost, priority) = (numbers.next()?, numbers.next()?, numbers.next()?);
    let prefix =
        Prefix { class: class.parse().ok(), cost: cost.parse().ok(), priority: priority.parse().ok() };
    Some((prefix, parts.next()))
}
