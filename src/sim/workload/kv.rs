//! Generates compare-and-sets, deletes and mixed transactions, and retires keys.
//!
//! No request depends on a response, so a copy of the generator draws the same ones. A compare-and-set therefore
//! expects a value that was *sent* to its key.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::{Generator, Workload, keys};
use crate::{Access, Invalid, KvRequest, Request, SortedMap, Value, Verb};

/// The number of compare-and-sets of a key after which the next one is sent as a write. Each expects the value of
/// the one before it, so after a lost or overtaken request all would fail.
const MAX_CAS_CHAIN: u8 = 4;

/// One in this many compare-and-sets expects the key's previous value. It must fail, or win a race.
const STALE_ONE_IN: u64 = 4;

/// The settings of a workload that also sends [`KvRequest`]s. The weights add to those of its [`Mix`](super::Mix).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct KvMix {
    /// The weight of compare-and-sets. One that has no recent value to expect is sent as a write.
    pub cas: f64,
    /// The weight of deletes.
    pub delete: f64,
    /// The weight of transactions, in which each access reads or writes with equal probability.
    pub txn: f64,
    /// The maximum number of accesses in a transaction.
    pub max_txn_length: u32,
    /// Whether transactions append to lists instead of overwriting values.
    pub appends: bool,
    /// The number of writes after which a new key takes the place of a key, which keeps a history cheap to check.
    pub max_writes_per_key: Option<u32>,
}

impl KvMix {
    pub(super) fn weights(&self) -> [(&'static str, f64); 3] {
        [("cas", self.cas), ("delete", self.delete), ("txn", self.txn)]
    }

    /// Validates the settings other than the weights.
    pub(super) fn check(&self, workload: &Workload) -> Result<(), Invalid> {
        let width = workload.width.max;
        if self.cas > 0.0 && width > 1 {
            return Err(Invalid::new("width", width, "1 if the mix has cas, which compares one key"));
        }
        if self.txn > 0.0 && self.max_txn_length == 0 {
            return Err(Invalid::new("max_txn_length", 0, "1 or more if the mix has transactions"));
        }
        match self.max_writes_per_key {
            Some(most) if most == 0 || width > 1 || workload.mix.insert > 0.0 => {
                Err(Invalid::new("max_writes_per_key", most, "1 or more, with width 1 and no inserts"))
            }
            _ => Ok(()),
        }
    }

    /// Returns a sample request of each kind that has a weight.
    pub(crate) fn probes(&self, like: &Request) -> impl Iterator<Item = KvRequest> {
        let samples = [
            (self.cas, KvRequest::Cas { key: like.key.clone(), expected: 0.into(), value: 1.into() }),
            (self.delete, deletion(like)),
            (self.txn, KvRequest::Txn { accesses: Vec::new() }),
        ];
        samples.into_iter().filter(|(weight, _)| *weight > 0.0).map(|(_, request)| request)
    }
}

/// The part of a generator's state that a [`KvMix`] needs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct KvState {
    pub(super) mix: KvMix,
    /// The state of each key of the distribution that has been drawn.
    slots: SortedMap<Arc<str>, Slot>,
    /// The number of keys that have been retired.
    retired: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Slot {
    /// The key that is sent in place of the drawn one, once that is retired.
    successor: Option<Arc<str>>,
    writes: u32,
    /// The key's last value, if all requests take effect in the order in which they were drawn.
    latest: Value,
    /// The value before `latest`, or null.
    previous: Value,
    /// The number of compare-and-sets that may follow before the next write.
    cas_left: u8,
}

impl KvState {
    /// Returns the initial state, or `None` if `mix` changes nothing.
    pub(super) fn new(mix: KvMix) -> Option<Box<Self>> {
        (mix != KvMix::default()).then(|| Box::new(Self { mix, ..Self::default() }))
    }

    /// Counts a request, replaces its key if that is retired, and returns the key's state.
    fn slot(&mut self, request: &mut Request, key_count: u32) -> &mut Slot {
        let slot = self.slots.entry(request.key.clone()).or_default();
        if request.value != Value::Null {
            // Only a write retires a full key, so that its last value can be read.
            if Some(slot.writes) == self.mix.max_writes_per_key {
                let successor = Some(keys::name(u64::from(key_count) + self.retired));
                *slot = Slot { successor, ..Slot::default() };
                self.retired += 1;
            }
            slot.writes = slot.writes.saturating_add(1);
        }
        if let Some(successor) = &slot.successor {
            request.key = successor.clone();
        }
        slot
    }
}

impl Slot {
    fn advance(&mut self, value: &Value) {
        self.previous = std::mem::replace(&mut self.latest, value.clone());
    }
}

impl Generator {
    /// Draws the next request. Returns `None` if it is an ordinary one, which is then in `self.request`.
    pub(super) fn draw_kv(&mut self, state: &mut KvState) -> Option<KvRequest> {
        let KvMix { cas, delete, txn, .. } = state.mix;
        let drawn = self.requests.unit() * (cas + delete + txn + self.kinds.total);
        let is_cas = drawn < cas;
        let is_delete = !is_cas && drawn < cas + delete;
        if !is_cas && !is_delete && drawn < cas + delete + txn {
            return Some(self.draw_transaction(state));
        }
        self.draw_request(if is_cas { Some(Access::Update) } else { is_delete.then_some(Access::Read) });
        let slot = state.slot(&mut self.request, self.workload.keys.n());
        let Request { kind, key, value, .. } = &self.request;
        if is_delete {
            slot.cas_left = slot.cas_left.min(1); // one may expect the deleted value, and must fail
            return Some(deletion(&self.request));
        }
        if is_cas && slot.cas_left > 0 {
            slot.cas_left -= 1;
            if self.requests.below(STALE_ONE_IN) > 0 || slot.previous == Value::Null {
                slot.advance(value);
            }
            return Some(KvRequest::Cas {
                key: key.clone(),
                expected: slot.previous.clone(),
                value: value.clone(),
            });
        }
        if matches!(kind, Access::Update | Access::Insert | Access::ReadModifyWrite) {
            slot.advance(value);
            slot.cas_left = MAX_CAS_CHAIN;
        }
        None
    }

    fn draw_transaction(&mut self, state: &mut KvState) -> KvRequest {
        let write = if state.mix.appends { Access::Only(Verb::Append) } else { Access::Update };
        let length = 1 + self.requests.below(state.mix.max_txn_length.into());
        let access = |_| {
            let kind = if self.requests.below(2) == 0 { Access::Read } else { write };
            let mut access = self.complete(Some(kind), None).clone();
            state.slot(&mut access, self.workload.keys.n());
            access
        };
        KvRequest::Txn { accesses: (0..length).map(access).collect() }
    }
}

/// Returns the request that deletes the keys of `request`.
fn deletion(request: &Request) -> KvRequest {
    KvRequest::Delete { keys: [&request.key].into_iter().chain(request.others.iter()).cloned().collect() }
}
