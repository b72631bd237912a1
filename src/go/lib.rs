//! A subset of Go: the [`compiler`] translates source text into programs, and the [`runtime`] executes them
//! deterministically.
pub mod compiler;
pub mod runtime;
