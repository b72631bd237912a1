//! A subset of Go: the [`compiler`] translates source text into programs, and the [`runtime`] executes them
//! deterministically.
//!
//! The standard library is Go text in `library/`, listed in `compiler/library.rs`; only what a program reaches is
//! compiled. A function without a body is one instruction (`compiler/intrinsics.rs`) or Rust (`runtime/native/`).
//! Leave out what cannot behave as in Go: it is refused at compile time, or by `builtin.unsupported` at run time.
//!
//! The runtime has one implementation of each instruction, for runs and for the model checker. A saved run contains its
//! bytecode, so instructions and native functions are only ever added. A Python generator cannot be copied, so a fork
//! replays what it has received. `Clone` and `Deserialize` take no context, so the bindings register the constructors
//! of such programs once per process.
pub mod compiler;
pub mod runtime;
