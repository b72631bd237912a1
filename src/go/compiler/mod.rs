//! Go text to programs that the scheduler runs: what listings about concurrency use.
//!
//! A text becomes tokens, a tree, and a program of `distlab_go::runtime`. What Go's compiler says, is said in its words, and
//! what is not known here is said with what is. Pieces as books print them are taken for what they mean: without
//! `package main`, without imports, even without a function around them. Go would refuse them, so there is a warning for
//! each.
//!
//! ```
//! let text = "func main() {\n\tfmt.Println(1 + 2)\n}";
//! let made = distlab_go::compiler::compile(text, &distlab_go::compiler::Options::default())?;
//! assert_eq!(made.warnings.len(), 2); // no package, no import
//! # Ok::<(), distlab_go::compiler::Problem>(())
//! ```
mod builder;
mod builtins;
mod calls;
mod compile;
mod expr;
mod expressions;
mod flow;
mod format;
mod functions;
mod library;
mod parser;
mod places;
mod problem;
mod resolve;
mod standard;
mod statements;
mod syntax;
#[cfg(test)]
mod tests;
mod token;
mod types;
mod value;

pub use problem::Problem;

use crate::runtime::Program;

/// The longest text, in bytes.
pub const LONGEST: usize = 1 << 18;

/// How a text is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Whether a loop has one variable for all its rounds, as before Go 1.22. A line `//go:build go1.21` says the same.
    pub shared_loops: bool,
}

/// A program, and what Go would say of its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Made {
    /// The program.
    pub program: Program,
    /// What Go would refuse, or warn of, though it is clear what is meant.
    pub warnings: Vec<Problem>,
}

/// Makes a program of a text.
///
/// # Errors
/// If something in it makes no sense, or is not known here.
pub fn compile(text: &str, options: &Options) -> Result<Made, Problem> {
    if text.len() > LONGEST {
        return Err(Problem { line: 1, column: 1, message: format!("a text of more than {LONGEST} bytes") });
    }
    let made = token::tokens(text).and_then(|tokens| parser::Parser::new(tokens).file()).and_then(|file| {
        let shared_loops = options.shared_loops || is_old(text);
        compile::compile(text, &file, shared_loops)
    });
    let (program, warnings) = made.map_err(|it| it.in_text(text))?;
    Ok(Made { program, warnings })
}

/// Whether a line says that the text is for a version before 1.22.
fn is_old(text: &str) -> bool {
    let version = text.lines().find_map(|it| it.trim().strip_prefix("//go:build go1."));
    version.and_then(|it| it.trim().parse::<u32>().ok()).is_some_and(|it| it < 22)
}
