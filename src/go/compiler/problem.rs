//! What is wrong with a text, and where.

/// Something that Go would refuse, or that is not known here.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {message}")]
pub struct Problem {
    /// The line, from 1 on.
    pub line: u32,
    /// The column, in characters, from 1 on.
    pub column: u32,
    /// What is wrong, in Go's words where it has some.
    pub message: String,
}

/// A problem at a place in the text, in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Wrong {
    pub(crate) at: u32,
    pub(crate) message: String,
}

/// Whether a part of the text makes sense.
pub(crate) type Sense<T = ()> = Result<T, Wrong>;

/// The part that begins at `at` makes none.
pub(crate) fn wrong<T>(at: u32, message: impl Into<String>) -> Sense<T> {
    Err(Wrong { at, message: message.into() })
}

impl Wrong {
    pub(crate) fn in_text(self, text: &str) -> Problem {
        let before = text.get(..(self.at as usize).min(text.len())).unwrap_or(text);
        let line = before.matches('\n').count() as u32 + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() as u32 + 1;
        Problem { line, column, message: self.message }
    }
}
