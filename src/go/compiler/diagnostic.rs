//! Compile errors and warnings, with their source positions.

/// An error or warning: code that Go would reject, or an unsupported feature.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {message}")]
pub struct Diagnostic {
    /// The line, starting at 1.
    pub line: u32,
    /// The column in characters, starting at 1.
    pub column: u32,
    /// The message, in the wording of Go's compiler where there is one.
    pub message: String,
}

/// An error or warning at a byte offset of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CompileError {
    pub(crate) at: u32,
    pub(crate) message: String,
}

/// The result of compiling a part of the source.
pub(crate) type CompileResult<T = ()> = Result<T, CompileError>;

/// Returns a compile error at the byte offset `at`.
pub(crate) fn error<T>(at: u32, message: impl Into<String>) -> CompileResult<T> {
    Err(CompileError { at, message: message.into() })
}

impl CompileError {
    pub(crate) fn in_text(self, text: &str) -> Diagnostic {
        let before = text.get(..(self.at as usize).min(text.len())).unwrap_or(text);
        let line = before.matches('\n').count() as u32 + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() as u32 + 1;
        Diagnostic { line, column, message: self.message }
    }
}
