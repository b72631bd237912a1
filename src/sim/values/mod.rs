//! Plain data whose type is not known in advance: the values of users, and messages as labels or as JSON.
pub(crate) mod bytes;
pub mod extended;
pub mod interned;
pub(crate) mod json;
pub(crate) mod label;
pub(crate) mod measure;
pub(crate) mod value;

/// Reads a field as usual, for a `with` adapter that changes only how it is written.
#[derive(distlab_data::Deserialize)]
#[serde(transparent)]
pub(crate) struct Unchanged<T>(pub T);
