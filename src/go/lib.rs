//! A subset of Go: the [`compiler`] translates source text into programs, and the [`runtime`] executes them
//! deterministically.
//!
//! The standard library is Go text in `library/`, listed in `compiler/library.rs`; only what a program reaches is
//! compiled. A function without a body is one instruction (`compiler/intrinsics.rs`) or Rust (`runtime/native/`).
//! Leave out what cannot behave as in Go: it is refused at compile time, or by `builtin.unsupported` at run time.
pub mod compiler;
pub mod runtime;
