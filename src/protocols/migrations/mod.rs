//! Reads the forms in which earlier versions have stored the state of protocols.
pub mod dynamo;
pub(crate) mod rpc;
pub(crate) mod tcp;
