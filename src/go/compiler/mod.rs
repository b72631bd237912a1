//! A compiler for one file of Go, and for the library packages in `src/go/library` that it imports.
//!
//! The source is tokenized, parsed and compiled to a bytecode program for `distlab_go::runtime`. Errors use
//! the wording of Go's compiler, and an error about an unsupported feature lists the supported alternatives.
//! Fragments as printed in books are accepted: `package main`, the imports and even the enclosing function
//! may be missing. Go would reject these, so each omission produces a warning.
//!
//! Type checking and code generation are one pass over the syntax tree.
//!
//! | files | contents |
//! |---|---|
//! | `token`, `literal`, `parser`, `parse_*`, `syntax` | from text to the syntax tree |
//! | `resolve`, `scope`, `library` | local names; package-level names; the library's files |
//! | `types`, `type_exprs`, `generics`, `constant`, `value` | types, constants and assignability |
//! | `compile`, `startup`, `builder` | the order of work; initialization; registers and instructions |
//! | `expr`, `operators`, `composite`, `conversions`, `places`, `selectors` | expressions |
//! | `functions`, `calls`, `builtins`, `intrinsics`, `interfaces` | functions, calls and method tables |
//! | `statements`, `flow`, `ranges`, `labels`, `terminating` | statements |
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
mod composite;
mod constant;
mod conversions;
mod diagnostic;
mod expr;
mod flow;
mod functions;
mod generics;
mod interfaces;
mod intrinsics;
mod labels;
mod library;
mod literal;
mod operators;
mod parse_expr;
mod parse_types;
mod parser;
mod places;
mod ranges;
mod remote;
mod resolve;
mod scope;
mod selectors;
mod startup;
mod statements;
mod syntax;
mod terminating;
#[cfg(test)]
mod tests;
mod token;
mod type_exprs;
mod types;
mod value;

pub use diagnostic::Diagnostic;

use self::compile::Dialect;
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
    compile_dialect(text, Dialect { shared_loops: options.shared_loops, buffered_timers: false })
}

/// Compiles Go source as in a module whose `go.mod` names the version `1.minor`. Before 1.22, all iterations of
/// a loop share its variables. Before 1.23, `Stop` and `Reset` leave a stale value in a timer's channel.
///
/// # Errors
/// As for [`compile()`].
pub fn compile_for_version(text: &str, minor: u32) -> Result<Compiled, Diagnostic> {
    compile_dialect(text, Dialect { shared_loops: minor < 22, buffered_timers: minor < 23 })
}

fn compile_dialect(text: &str, mut dialect: Dialect) -> Result<Compiled, Diagnostic> {
    if text.len() > MAX_SOURCE_BYTES {
        return Err(Diagnostic {
            line: 1,
            column: 1,
            message: format!("the source is longer than {MAX_SOURCE_BYTES} bytes"),
        });
    }
    dialect.shared_loops |= targets_go_before_1_22(text);
    dialect.buffered_timers = requests_buffered_timers(text).unwrap_or(dialect.buffered_timers);
    let compiled = library::Source::parse(text, 0).and_then(|it| compile::compile(text, &it, dialect));
    let (program, warnings) = compiled.map_err(|it| library::blame(it).in_text(text))?;
    let warnings = warnings.into_iter().map(|it| it.in_text(text)).collect();
    Ok(Compiled { program, warnings })
}

/// Returns the choice of a `//go:debug asynctimerchan=` line, which overrides the version as it does in Go.
fn requests_buffered_timers(text: &str) -> Option<bool> {
    let setting = text.lines().find_map(|line| line.trim().strip_prefix("//go:debug asynctimerchan="))?;
    Some(setting != "0")
}

/// Returns `true` if a `//go:build` line selects a Go version before 1.22.
fn targets_go_before_1_22(text: &str) -> bool {
    let version = text.lines().find_map(|it| it.trim().strip_prefix("//go:build go1."));
    version.and_then(|it| it.trim().parse::<u32>().ok()).is_some_and(|it| it < 22)
}
