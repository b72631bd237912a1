//! The messages, requests and responses that a world carries for programs.
use std::sync::Arc;

use distlab_maelstrom::{Workload, history};
use distlab_sim::{Operation, Outcome, Protocol};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The body of a message as unchanged JSON text, with the router's information `T` about it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Body<T> {
    /// The label in traces: the body's `type`.
    pub kind: &'static str,
    /// The JSON text.
    pub text: Arc<str>,
    /// See [`Line`], [`Request`] and [`Response`].
    pub info: T,
}

/// A message, with the name in its `src` if that is not the true sender's.
pub type Line = Body<Option<Arc<str>>>;
/// A client's request, with its workload unless it is a single call.
pub type Request = Body<Option<Workload>>;
/// A response and its outcome. After a timeout, the text is `null`.
pub type Response = Body<Outcome>;

impl<T> Body<T> {
    /// Parses the text. The result is null if it is nested too deeply or has a number that is out of range.
    pub fn value(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_default()
    }
}

impl Request {
    /// Converts the request and its response to an operation of a history.
    pub fn describe(&self, response: Option<&Response>) -> Operation {
        let response = response.map(Body::value).filter(|it| !it.is_null());
        history::describe(self.info, &self.value(), response.as_ref())
    }
}

/// Serializes as a variant named after the kind, which gives the body its label and its size on the network.
impl<T> Serialize for Body<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_variant("Body", 0, self.kind, &*self.text)
    }
}

impl<'de, T> Deserialize<'de> for Body<T> {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("the messages of processes cannot be loaded"))
    }
}

/// A node type whose worlds can carry the messages of programs.
pub trait Carrier: Protocol {
    /// Returns the state of an external node.
    fn external() -> Self;
    /// Returns the label for messages of the type `kind`.
    fn intern(kind: &str) -> &'static str;
    /// Wraps a message.
    fn wrap_line(line: Line) -> Self::Msg;
    /// Unwraps a message.
    fn unwrap_line(msg: Self::Msg) -> Option<Line>;
    /// Wraps a request.
    fn wrap_request(request: Request) -> Self::Call;
    /// Wraps a response.
    fn wrap_response(response: Response) -> Self::Reply;
}

/// Encodes a body that a client or a service has made.
pub(super) fn encode<P: Carrier, T>(body: &Value, info: T) -> Body<T> {
    let kind = if body.is_null() { "timeout" } else { P::intern(body["type"].as_str().unwrap_or("message")) };
    Body { kind, text: body.to_string().into(), info }
}
