//! Joined worlds: their parts, and the calls between them.
mod calls;
pub(super) mod parts;
