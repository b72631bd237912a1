//! The carriers of joined worlds: envelopes, and built-in messages, calls and replies with a body.
use std::hash::{Hash, Hasher};

use distlab_components::store;
use distlab_data::{Deserialize, Serialize};
use distlab_protocols::{CompactCall, Relayed};
use distlab_sim::joining::{Carriers, Envelope, parse_request, split_request};
use distlab_sim::{Label, Operation, Value};

use crate::actor::{Actor, Call, Msg, Reply};

/// The key of the body in the Python form of a message, a call or a reply.
pub const BODY: &str = "body";

/// These are named functions, because the engine would not inline closures.
pub const CARRIERS: Carriers<Actor> = Carriers { seal, envelope, message_with, reply_with };

#[inline(always)]
fn seal(envelope: Envelope) -> Msg {
    Msg::Envelope(envelope)
}

#[inline(always)]
fn envelope(msg: &Msg) -> Option<&Envelope> {
    if let Msg::Envelope(envelope) = msg { Some(envelope) } else { None }
}

#[inline(always)]
fn message_with(msg: Msg, body: Value) -> Msg {
    if let Msg::Builtin(msg) = msg { Msg::WithBody(Box::new((msg, Body(body)))) } else { msg }
}

fn reply_with(reply: Reply, body: Value) -> Reply {
    if let Reply::Builtin(reply) = reply { Reply::WithBody((reply, body).into()) } else { reply }
}

/// The body of a message. The fingerprint leaves it out, because it has hashed it in a call or an envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Body(pub Value);

impl Hash for Body {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Adds a body to a call that can have one.
#[inline]
pub fn call_with(call: CompactCall, body: Value) -> Call {
    Relayed::new(call, body).map_or_else(Call::Builtin, Call::WithBody)
}

/// Describes a request that a node has passed on, in the terms of a store's history.
pub fn describe(request: &Value, reply: Option<&Reply>) -> Operation {
    let result = if let Some(Reply::WithBody(both)) = reply { both.1.clone() } else { Value::Null };
    let (kind, key, arguments) = split_request(request).unwrap_or(("request", request, &[]));
    // Reads and writes need no parsing.
    let known = ["read", "write"].into_iter().find(|known| *known == kind);
    if known.is_none()
        && let Some(op) = parse_request(request, store::Op::compose, store::Op::compose_kv)
    {
        return Operation { result, ..op.describe(None) };
    }
    let argument = if arguments.len() > 1 {
        arguments.iter().cloned().collect()
    } else {
        arguments.first().cloned().into()
    };
    let kind = known.map_or_else(|| Label::Owned(kind.into()), Label::Borrowed);
    Operation { kind, key: key.clone(), argument, result, ..Operation::default() }
}

/// A serde adapter that lets equal calls share their memory. In a run, the tiers of a system share each request.
pub mod interned {
    #![expect(clippy::disallowed_types, reason = "the set is never iterated")]
    use std::cell::RefCell;
    use std::collections::HashSet;

    use distlab_data::Deserialize;
    use distlab_protocols::Relayed;
    pub use distlab_sim::basic::Write;
    use serde::Deserializer;

    thread_local! { static KNOWN: RefCell<Option<HashSet<Relayed>>> = const { RefCell::new(None) } }

    /// Runs `load`, and interns the calls that it deserializes.
    pub fn during<R>(load: impl FnOnce() -> R) -> R {
        let outer = KNOWN.replace(Some(HashSet::new()));
        let loaded = load();
        KNOWN.set(outer);
        loaded
    }

    /// A call that was deserialized and interned.
    pub struct Read<T>(pub T);

    impl<'de> Deserialize<'de> for Read<Relayed> {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            let call = Relayed::deserialize(deserializer)?;
            Ok(Self(KNOWN.with_borrow_mut(|known| {
                let Some(known) = known else { return call };
                known.get(&call).cloned().unwrap_or_else(|| {
                    known.insert(call.clone());
                    call
                })
            })))
        }
    }
}
