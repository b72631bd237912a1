//! Reads the forms in which earlier versions have stored the state of protocols.
//!
//! A node or a disk also occurs in the recordings and messages of global snapshots, where no step over a loaded world
//! reaches it. So such a type is deserialized through a `Saved` form here, whose conversion leaves current data alone.
pub mod dynamo;
pub(crate) mod rpc;
pub(crate) mod tcp;
