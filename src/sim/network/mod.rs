//! The network: its parameters, the fate of each message on its link, and transfer times.
pub(crate) mod links;
pub(crate) mod model;
pub(crate) mod tcp;
pub(crate) mod transfer;
