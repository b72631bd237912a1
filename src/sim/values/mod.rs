//! Plain data whose type is not known in advance: the values of users, and messages as labels or as JSON.
pub(crate) mod bytes;
pub mod extended;
pub mod interned;
pub(crate) mod json;
pub(crate) mod label;
pub(crate) mod value;
