//! A compiler for the subset of Go that textbook examples of concurrency use.
//!
//! The source is tokenized, parsed and compiled to a bytecode program for `distlab_go::runtime`. Errors use
//! the wording of Go's compiler, and an error about an unsupported feature lists the supported alternatives.
//! Fragments as printed in books are accepted: `package main`, the imports and even the enclosing function
//! may be missing. Go would reject these, so each omission produces a warning.
//!
//! ```
//! let text = "func main() {\n\tfmt.Println(1 + 2)\n}";
//! let compiled = distlab_go::compiler::compile(text, &distlab_go::compiler::Options::default())?;
//! assert_eq!(compiled.warnings.len(), 2); // no package, no import
//! # Ok::<(), distlab_go::compiler::Diagnostic>(())
//! ```
mod builder;
mod builtins;
mod calls;
mod compile;
mod diagnostic;
mod expr;
mod flow;
mod format;
mod functions;
mod library;
mod parse_expr;
mod parser;
mod places;
mod resolve;
mod standard;
mod statements;
mod syntax;
#[cfg(test)]
mod tests;
mod token;
mod types;
mod value;

pub use diagnostic::Diagnostic;
// Earlier names of public items, kept so that existing code compiles.
#[doc(hidden)]
pub use {Compiled as Made, Diagnostic as Problem, MAX_SOURCE_BYTES as LONGEST};

use crate::runtime::Program;

/// Maximum length of a source text, in bytes.
pub const MAX_SOURCE_BYTES: usize = 1 << 18;

/// Compiler options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether all iterations of a loop share its variables, as before Go 1.22. A `//go:build go1.21` line
    /// has the same effect.
    pub shared_loops: bool,
}

/// A compiled program and its warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Compiled {
    /// The bytecode program, ready to be executed by the runtime.
    pub program: Program,
    /// Problems that Go would reject or warn about, but whose intent is clear.
    pub warnings: Vec<Diagnostic>,
}

/// Compiles Go source into a program.
///
/// # Errors
/// If the source is not valid Go, uses an unsupported feature, or is longer than `MAX_SOURCE_BYTES`.
pub fn compile(text: &str, options: &Options) -> Result<Compiled, Diagnostic> {
    if text.len() > MAX_SOURCE_BYTES {
        return Err(Diagnostic {
            line: 1,
            column: 1,
            message: format!("the source is longer than {MAX_SOURCE_BYTES} bytes"),
        });
    }
    let compiled =
        token::tokens(text).and_then(|tokens| parser::Parser::new(tokens).file()).and_then(|file| {
            let shared_loops = options.shared_loops || targets_go_before_1_22(text);
            compile::compile(text, &file, shared_loops)
        });
    let (program, warnings) = compiled.map_err(|it| it.in_text(text))?;
    Ok(Compiled { program, warnings })
}

/// Returns `true` if a `//go:build` line selects a Go version before 1.22.
fn targets_go_before_1_22(text: &str) -> bool {
    let version = text.lines().find_map(|it| it.trim().strip_prefix("//go:build go1."));
    version.and_then(|it| it.trim().parse::<u32>().ok()).is_some_and(|it| it < 22)
}
