//! The conversions from a workload's requests to calls, and from calls to the operations of a history.
use distlab_sim::{Access, Fingerprint, Operation, Request, Value};

use super::types::State;
use super::{Call, Kind, Reply};

/// A workload edits only this many characters at the start of a text, so that edits often conflict.
const WINDOW: usize = 16;

/// Returns the call for a request. A third of the updates decrement, remove or delete, if possible.
pub(super) fn compose(request: &Request, kind: Kind, state: &State) -> Option<Call> {
    match request.kind {
        Access::Read => return Some(Call::Read),
        Access::Update | Access::Insert => {}
        _ => return None,
    }
    let hash = (Fingerprint::of(&(&request.value, 0)) >> 32) as u32;
    let shrinks = hash.is_multiple_of(3) && request.kind == Access::Update;
    let element = Value::from(request.key.clone());
    let length = if let State::Rga(it) = state { it.visible().take(WINDOW).count() as u32 } else { 0 };
    let is_removable = !matches!(state, State::TwoPhaseSet(it) if !it.added.contains(&element));
    Some(match kind {
        Kind::PnCounter if shrinks => Call::Add(Value::Int(-1)),
        Kind::GCounter | Kind::PnCounter => Call::Add(Value::Int(1)),
        Kind::LwwRegister | Kind::MvRegister => Call::Set(request.value.clone()),
        Kind::TwoPhaseSet | Kind::OrSet if shrinks && is_removable => Call::Remove(element),
        Kind::TwoPhaseSet | Kind::OrSet => Call::Add(element),
        Kind::Rga if shrinks && length > 0 => Call::Delete(hash / 3 % length, 1),
        Kind::Rga => Call::Insert(hash / 3 % (length + 1), char::from(b'a' + (hash % 26) as u8).into()),
    })
}

pub(super) fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
    let number = |it: &u32| Value::Int((*it).into());
    let argument = match call {
        Call::Read => Value::Null,
        Call::Add(it) | Call::Remove(it) | Call::Set(it) => it.clone(),
        Call::Insert(position, text) => Value::from_iter([number(position), text.as_str().into()]),
        Call::Delete(position, count) => Value::from_iter([number(position), number(count)]),
    };
    let result = if let Some(Reply::Ok(value)) = reply { value.clone() } else { Value::Null };
    let kind = if matches!(call, Call::Set(_)) { "write" } else { distlab_sim::label(call) };
    Operation { kind: kind.into(), argument, result, reads: *call == Call::Read, ..Operation::default() }
}
