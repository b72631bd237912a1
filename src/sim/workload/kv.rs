//! Generates compare-and-sets, deletes and mixed transactions, and retires keys.
//!
//! No request depends on a response, so a copy of the generator draws the same ones. A compare-and-set therefore
//! expects a value that was *sent* to its key.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::{Generator, Mix, Workload, keys, migrations};
use crate::{Access, Invalid, Request, SortedMap, Value, Verb};

/// The number of compare-and-sets of a key after which the next one is sent as a write. Each expects the value of
/// the one before it, so after a lost or overtaken request all would fail.
const MAX_CAS_CHAIN: u8 = 4;

/// One in this many compare-and-sets expects the key's previous value. It must fail, or win a race.
const STALE_ONE_IN: u64 = 4;

impl Workload {
    /// Returns `true` if requests depend on those that were sent to their key, which needs a [`KvState`].
    pub(super) fn tracks_keys(&self) -> bool {
        self.mix.store_weights().iter().any(|(.., weight)| *weight > 0.0) || self.max_writes_per_key.is_some()
    }

    /// Validates the settings that this file uses, other than the weights.
    pub(super) fn check_kv(&self) -> Result<(), Invalid> {
        let width = self.width.max;
        if self.mix.cas > 0.0 && width > 1 {
            return Err(Invalid::new("width", width, "1 if the mix has cas, which compares one key"));
        }
        if self.mix.txn > 0.0 && self.max_txn_length == 0 {
            return Err(Invalid::new("max_txn_length", 0, "1 or more if the mix has transactions"));
        }
        match self.max_writes_per_key {
            Some(most) if most == 0 || width > 1 || self.mix.insert > 0.0 => {
                Err(Invalid::new("max_writes_per_key", most, "1 or more, with width 1 and no inserts"))
            }
            _ => Ok(()),
        }
    }
}

/// The state of the keys that a generator has drawn.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct KvState {
    #[serde(default)]
    pub(super) mix: migrations::KvMix,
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
    /// Counts a request, replaces its key if that is retired, and returns the key's state.
    fn slot(&mut self, request: &mut Request, workload: &Workload) -> &mut Slot {
        let slot = self.slots.entry(request.key.clone()).or_default();
        if request.value != Value::Null {
            // Only a write retires a full key, so that its last value can be read.
            if Some(slot.writes) == workload.max_writes_per_key {
                let successor = Some(keys::name(u64::from(workload.keys.n()) + self.retired));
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
    /// Draws the next request into `self.request`.
    pub(super) fn draw_kv(&mut self, state: &mut KvState) {
        let Mix { cas, delete, txn, .. } = self.workload.mix;
        (self.request.expected, self.request.accesses) = Default::default();
        let drawn = self.requests.unit() * (cas + delete + txn + self.kinds.total);
        let is_cas = drawn < cas;
        let is_delete = !is_cas && drawn < cas + delete;
        if !is_cas && !is_delete && drawn < cas + delete + txn {
            return self.draw_transaction(state);
        }
        self.draw_request(if is_cas { Some(Access::Update) } else { is_delete.then_some(Access::Delete) });
        let request = &mut self.request;
        let slot = state.slot(request, &self.workload);
        if is_delete {
            slot.cas_left = slot.cas_left.min(1); // one may expect the deleted value, and must fail
        } else if is_cas && slot.cas_left > 0 {
            slot.cas_left -= 1;
            if self.requests.below(STALE_ONE_IN) > 0 || slot.previous == Value::Null {
                slot.advance(&request.value);
            }
            (request.kind, request.expected) = (Access::Cas, slot.previous.clone());
        } else if matches!(request.kind, Access::Update | Access::Insert | Access::ReadModifyWrite) {
            slot.advance(&request.value);
            slot.cas_left = MAX_CAS_CHAIN;
        }
    }

    fn draw_transaction(&mut self, state: &mut KvState) {
        let write = if self.workload.appends { Access::Only(Verb::Append) } else { Access::Update };
        let length = 1 + self.requests.below(self.workload.max_txn_length.into());
        let access = |_| {
            let kind = if self.requests.below(2) == 0 { Access::Read } else { write };
            let mut access = self.complete(Some(kind), None).clone();
            state.slot(&mut access, &self.workload);
            access
        };
        let accesses = (0..length).map(access).collect();
        self.request = Request { kind: Access::Txn, accesses, ..Request::default() };
    }
}
