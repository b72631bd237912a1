//! The record of one client operation.
use distlab_sim::{Outcome, Time};
use serde_json::Value;

/// A client's request and its result. A history lists records in the order of their invocations.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The index of the client: 0 for `c0`.
    pub client: u32,
    /// The Jepsen process. It starts as `client`, and grows by the number of clients after each unknown outcome.
    pub process: u64,
    /// The index of the node that the request was sent to.
    pub node: u32,
    /// The body of the request, with `type` and `msg_id`.
    pub request: Value,
    /// The body of the response, if one came in time. If `outcome` is `Ok`, it has the fields and types that the
    /// workload prescribes, except that a list or map may be null, which means empty.
    pub response: Option<Value>,
    /// Whether the operation took effect. It is `Info` while the operation is pending.
    pub outcome: Outcome,
    /// The reason why a completed operation is not `Ok`: `timeout`, `error CODE: TEXT`, or
    /// `malformed response: DETAIL`.
    pub error: Option<String>,
    /// The time of the invocation.
    pub invoked: Time,
    /// The time of the response or timeout, or `None` while the operation is pending.
    pub completed: Option<Time>,
    /// The positions of the invocation and the completion among all such events, starting at 1. They order events
    /// at the same instant. The second is 0 while the operation is pending.
    pub events: (u64, u64),
    /// Whether this is a final read, after the repair of all faults.
    pub is_final: bool,
}
