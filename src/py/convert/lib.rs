//! What crosses between Python and the core, and what is said when it cannot.
#![allow(missing_docs)] // for the bindings alone

pub mod bridge;
pub mod content;
pub mod duration;
pub mod errors;
pub mod fault;
mod functions;
pub mod guard;
pub mod patience;
pub mod plain;
pub mod saved;
pub mod value;

pub use functions::register;
