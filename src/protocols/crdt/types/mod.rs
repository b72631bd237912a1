//! The data types behind one interface: `prepare` and `apply` for operations, `delta` and `merge` for states.
mod counter;
mod register;
mod rga;
mod sets;

use counter::Counter;
use distlab_components::versions::Dot;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::extended::Container;
use distlab_sim::{NodeId, Reading, StateRecorder, Value};
use register::Register;
use rga::{Id, ROOT, Rga};
use sets::{OrSet, TwoPhaseSet};

use super::{Call, Config, Kind};

/// The state of a data type. The states of each type form a join-semilattice.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Counter(Counter),
    Register(Register),
    TwoPhaseSet(TwoPhaseSet),
    OrSet(OrSet),
    Rga(Rga),
}

/// An update in a form that every replica can apply. Concurrent effects commute.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// Changes a counter.
    Increment(i64),
    /// Writes a last-writer-wins register at a clock reading.
    Assign(Reading, Value),
    /// Adds to a two-phase set.
    Add(Value),
    /// Removes from a two-phase set.
    Remove(Value),
    /// Replaces the observed additions to an observed-remove set by at most one element. It is a list because
    /// `Some(Value::Null)` would be serialized like `None`.
    Replace { observed: Vec<Dot>, element: Vec<Value> },
    /// Inserts characters, whose counters follow `clock`.
    Insert { parent: Id, clock: u64, text: String },
    /// Deletes characters.
    Delete(Vec<Id>),
}

impl State {
    pub fn new(kind: Kind) -> Self {
        match kind {
            Kind::GCounter | Kind::PnCounter => Self::Counter(Counter::default()),
            Kind::LwwRegister => Self::Register(Register::default()),
            Kind::TwoPhaseSet => Self::TwoPhaseSet(TwoPhaseSet::default()),
            Kind::OrSet | Kind::MvRegister => Self::OrSet(OrSet::default()),
            Kind::Rga => Self::Rga(Rga::default()),
        }
    }

    /// Returns the value that a client reads.
    pub fn value(&self) -> Value {
        match self {
            Self::Counter(it) => it.value().into(),
            Self::Register(it) => it.value.clone(),
            Self::TwoPhaseSet(it) => {
                Value::container(Container::Set, it.added.difference(&it.removed).cloned())
            }
            Self::OrSet(it) => Value::container(Container::Set, it.elements.values().cloned()),
            Self::Rga(it) => it.visible().map(|it| it.1).collect::<String>().as_str().into(),
        }
    }

    /// Records a counter's or a register's value. Of a collection, records the size with the value or, if that is
    /// large, with the number of updates. If reading it is too costly, records only the size. That of a
    /// two-phase set or a text is then off by the updates that have arrived out of order.
    pub(super) fn trace(&self, updates: &dyn Fn() -> i64, recorder: &mut StateRecorder<'_>) {
        const MAX_ELEMENTS: usize = 100;
        let (added, removed) = match self {
            Self::Counter(counter) => return recorder.record(&[counter.value()], None),
            Self::Register(register) => return recorder.record(&[0], Some(&register.value)),
            Self::TwoPhaseSet(set) => (set.added.len(), set.removed.len()),
            Self::OrSet(set) => match set.size() {
                size @ ..=MAX_ELEMENTS => (size, 0),
                size => return recorder.record(&[size as i64, updates()], None),
            },
            Self::Rga(text) => (text.inserted(), text.deleted.len()),
        };
        let work_per_element = if matches!(self, Self::Rga(_)) { 32 } else { 16 };
        if !recorder.affords(work_per_element * (added + 4)) {
            return recorder.record(&[added.saturating_sub(removed) as i64], None);
        }
        let value = self.value();
        let size = match &value {
            Value::Text(text) => text.chars().count(),
            Value::List(items) => items.len() - 1, // the first item marks the list as a set
            _ => 0,
        };
        if size > MAX_ELEMENTS {
            recorder.record(&[size as i64, updates()], None);
        } else {
            recorder.record(&[size as i64], Some(&value));
        }
    }

    /// Returns the effect of a request at `node`, or the precondition that it violates.
    pub fn prepare(
        &self,
        call: Call,
        node: NodeId,
        now: impl Fn() -> Reading,
        config: &Config,
    ) -> Result<Effect, &'static str> {
        const BEYOND_END: &str = "the position is beyond the end of the text";
        let require = |holds: bool, reason| if holds { Ok(()) } else { Err(reason) };
        Ok(match (self, call, config.kind) {
            (Self::Counter(it), Call::Add(Value::Int(amount)), kind) => {
                require(amount >= 0 || kind == Kind::PnCounter, "a grow-only counter cannot decrease")?;
                require(it.has_room(node, amount, config.peers.len()), "the counter could overflow")?;
                Effect::Increment(amount)
            }
            (Self::Register(_), Call::Set(value), _) => Effect::Assign(now(), value),
            (Self::TwoPhaseSet(_), Call::Add(element), _) => Effect::Add(element),
            (Self::TwoPhaseSet(it), Call::Remove(element), _) => {
                require(it.added.contains(&element), "this replica has not seen the element")?;
                Effect::Remove(element)
            }
            (Self::OrSet(it), Call::Add(element), Kind::OrSet) => {
                Effect::Replace { observed: it.dots_of(&element), element: vec![element] }
            }
            (Self::OrSet(it), Call::Remove(element), Kind::OrSet) => {
                Effect::Replace { observed: it.dots_of(&element), element: vec![] }
            }
            (Self::OrSet(it), Call::Set(value), Kind::MvRegister) => {
                Effect::Replace { observed: it.elements.keys().copied().collect(), element: vec![value] }
            }
            (Self::Rga(it), Call::Insert(position, text), _) => {
                require(!text.contains('\u{fdd0}'), "the noncharacter U+FDD0 is reserved")?;
                let mut ids = std::iter::once(ROOT).chain(it.visible().map(|it| it.0));
                Effect::Insert {
                    parent: ids.nth(position as usize).ok_or(BEYOND_END)?,
                    clock: it.clock,
                    text,
                }
            }
            (Self::Rga(it), Call::Delete(position, count), _) => {
                let ids: Vec<_> =
                    it.visible().skip(position as usize).take(count as usize).map(|it| it.0).collect();
                require(ids.len() == count as usize, BEYOND_END)?;
                Effect::Delete(ids)
            }
            _ => return Err("the data type has no such operation"),
        })
    }

    /// Applies the effect of the update `dot`. It must be applied exactly once, and in causal order.
    pub fn apply(&mut self, dot: Dot, effect: Effect, config: &Config) {
        match (self, effect) {
            (Self::Counter(it), Effect::Increment(amount)) => it.add(dot.actor.node, amount),
            (Self::Register(it), Effect::Assign(time, value)) => {
                it.merge(&Register { timestamp: Some((time, dot)), value }, config);
            }
            (Self::TwoPhaseSet(it), Effect::Add(element)) => _ = it.added.insert(element),
            (Self::TwoPhaseSet(it), Effect::Remove(element)) => _ = it.removed.insert(element),
            (Self::OrSet(it), Effect::Replace { observed, element }) => {
                it.replace(dot, &observed, element.first())
            }
            (Self::Rga(it), Effect::Insert { parent, clock, text }) => {
                it.insert(parent, Id { counter: clock, process: dot.actor.node }, &text);
            }
            (Self::Rga(it), Effect::Delete(ids)) => it.deleted.extend(ids),
            _ => {} // a forged message of another data type
        }
    }

    /// Returns a small state whose merge into this one equals applying `effect`.
    pub fn delta(&self, dot: Dot, effect: Effect, config: &Config) -> Self {
        let mut delta = match self {
            Self::Counter(it) => Self::Counter(it.part_of(dot.actor.node)),
            _ => Self::new(config.kind),
        };
        delta.apply(dot, effect, config);
        delta
    }

    /// Joins `other` into this state. The join is commutative, associative and idempotent.
    pub fn merge(&mut self, other: &Self, config: &Config) {
        match (self, other) {
            (Self::Counter(own), Self::Counter(other)) => own.merge(other, config),
            (Self::Register(own), Self::Register(other)) => own.merge(other, config),
            (Self::TwoPhaseSet(own), Self::TwoPhaseSet(other)) => own.merge(other, config),
            (Self::OrSet(own), Self::OrSet(other)) => own.merge(other, config),
            (Self::Rga(own), Self::Rga(other)) => own.merge(other),
            _ => {} // a forged message of another data type
        }
    }
}
