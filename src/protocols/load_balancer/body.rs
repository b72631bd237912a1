//! The requests and results that the messages of a joined pool carry as [bodies](distlab_sim::joining::Carriers).
//!
//! A failure with a body is a *rejection*: the backend has executed the request and refused it, as it does a
//! compare-and-set that finds another value. That is an answer, so it is neither retried nor held against a server.
use distlab_sim::Value;

use super::Context;

/// The body of a rejection.
pub(super) const REJECTED: Value = Value::Bool(false);

/// The body of a reset that is a server's response to a call with an unknown outcome. A balancer does not pass it on.
pub(super) const UNKNOWN: Value = Value::Bool(true);

#[inline]
pub(super) fn is_rejection(body: &Value) -> bool {
    matches!(body, Value::Bool(false))
}

/// Sets the body of the next message or reply.
#[inline]
pub(super) fn attach(cx: &mut Context<'_>, body: &Value) {
    if !matches!(body, Value::Null)
        && let Some(calls) = cx.calls()
    {
        calls.attach(body);
    }
}
