//! The lexer, including Go's automatic semicolon insertion.
use std::sync::Arc;

use super::diagnostic::{CompileError, CompileResult, error};
use super::literal::{self, Literal};

/// A lexical token.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Token {
    Name(Arc<str>),
    /// One of [`KEYWORDS`].
    Keyword(&'static str),
    /// One of [`OPERATORS`].
    Operator(&'static str),
    Literal(Literal),
    /// A semicolon: `true` if it is in the source, `false` if it was inserted at the end of a line.
    Semicolon(bool),
    End,
}

/// A token and its byte offset in the source.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Spanned {
    pub(crate) token: Token,
    pub(crate) at: u32,
}

const KEYWORDS: [&str; 25] = [
    "break",
    "case",
    "chan",
    "const",
    "continue",
    "default",
    "defer",
    "else",
    "fallthrough",
    "for",
    "func",
    "go",
    "goto",
    "if",
    "import",
    "interface",
    "map",
    "package",
    "range",
    "return",
    "select",
    "struct",
    "switch",
    "type",
    "var",
];

/// Operators and punctuation. Longer ones come first, so that the first match is the longest.
const OPERATORS: [&str; 47] = [
    "<<=", ">>=", "&^=", "...", "&&", "||", "<-", "++", "--", "==", "!=", "<=", ">=", ":=", "+=", "-=", "*=",
    "/=", "%=", "&=", "|=", "^=", "<<", ">>", "&^", "+", "-", "*", "/", "%", "&", "|", "^", "<", ">", "=",
    "!", "(", ")", "[", "]", "{", "}", ",", ".", ":", "~",
];

impl std::fmt::Display for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Name(name) => write!(f, "name {name}"),
            Self::Keyword(it) => write!(f, "keyword {it}"),
            Self::Operator(",") => write!(f, "comma"),
            Self::Operator(it) => write!(f, "{it}"),
            Self::Literal(it) => write!(f, "literal {it}"),
            Self::Semicolon(true) => write!(f, "semicolon"),
            Self::Semicolon(false) => write!(f, "newline"),
            Self::End => write!(f, "EOF"),
        }
    }
}

impl Token {
    /// Returns `true` if a semicolon is inserted when a line ends after this token.
    fn ends_statement(&self) -> bool {
        match self {
            Self::Name(_) | Self::Literal(_) => true,
            Self::Keyword(it) => ["break", "continue", "fallthrough", "return"].contains(it),
            Self::Operator(it) => ["++", "--", ")", "]", "}"].contains(it),
            Self::Semicolon(_) | Self::End => false,
        }
    }
}

/// Splits the source into tokens. `base` is the offset of its first byte.
pub(crate) fn tokens(text: &str, base: u32) -> CompileResult<Vec<Spanned>> {
    let mut found = split(text).map_err(|it| CompileError { at: it.at + base, ..it })?;
    found.iter_mut().for_each(|it| it.at += base);
    Ok(found)
}

fn split(text: &str) -> CompileResult<Vec<Spanned>> {
    let mut found: Vec<Spanned> = Vec::new();
    let mut at = usize::from(text.starts_with('\u{feff}')) * 3;
    loop {
        let (next, newline) = skip(text, at)?;
        let ends = found.last().is_some_and(|it| it.token.ends_statement());
        let rest = &text[next..];
        if ends && (newline.is_some() || rest.is_empty()) {
            found.push(Spanned { token: Token::Semicolon(false), at: newline.unwrap_or(next) as u32 });
        }
        if rest.is_empty() {
            found.push(Spanned { token: Token::End, at: next as u32 });
            return Ok(found);
        }
        let (token, length) = token(rest, next as u32)?;
        found.push(Spanned { token, at: next as u32 });
        at = next + length;
    }
}

/// Skips whitespace and comments. Returns the offset after them, and the offset of the first newline among
/// them.
fn skip(text: &str, mut at: usize) -> CompileResult<(usize, Option<usize>)> {
    let mut newline = None;
    loop {
        let rest = &text[at..];
        let Some(first) = rest.chars().next() else { return Ok((at, newline)) };
        if first.is_whitespace() {
            if first == '\n' {
                newline.get_or_insert(at);
            }
            at += first.len_utf8();
        } else if rest.starts_with("//") {
            at += rest.find('\n').unwrap_or(rest.len());
        } else if let Some(comment) = rest.strip_prefix("/*") {
            let Some(length) = comment.find("*/").map(|it| it + 2) else {
                return error(at as u32, "syntax error: comment not terminated");
            };
            if rest[..length].contains('\n') {
                newline.get_or_insert(at);
            }
            at += length + 2;
        } else {
            return Ok((at, newline));
        }
    }
}

/// Returns the token at the start of `rest`, and its length in bytes.
fn token(rest: &str, at: u32) -> CompileResult<(Token, usize)> {
    let first = rest.chars().next().unwrap_or_default();
    if first.is_alphabetic() || first == '_' {
        let end = rest.find(|it: char| !it.is_alphanumeric() && it != '_').unwrap_or(rest.len());
        let word = &rest[..end];
        let keyword = KEYWORDS.iter().find(|it| **it == word);
        return Ok((keyword.map_or_else(|| Token::Name(word.into()), |it| Token::Keyword(it)), end));
    }
    if let Some((literal, length)) = literal::read(rest, at)? {
        return Ok((Token::Literal(literal), length));
    }
    match first {
        ';' => Ok((Token::Semicolon(true), 1)),
        _ => match OPERATORS.iter().find(|it| rest.starts_with(**it)) {
            Some(operator) => Ok((Token::Operator(operator), operator.len())),
            None => error(at, format!("invalid character U+{:04X} {first:?}", u32::from(first))),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token_list(text: &str) -> String {
        split(text).unwrap().iter().map(|it| it.token.to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn semicolons_are_inserted_at_line_ends() {
        assert_eq!(token_list("x := 1\ny"), "name x := literal 1 newline name y newline EOF");
        assert_eq!(token_list("f(1,\n2)"), "name f ( literal 1 comma literal 2 ) newline EOF");
        assert_eq!(token_list("a +\nb // c\n"), "name a + name b newline EOF");
        assert_eq!(token_list("a /* x\n */ b"), "name a newline name b newline EOF");
    }

    #[test]
    fn unterminated_tokens_are_reported_at_their_start() {
        for text in ["\"abc", "x /* y", "'ab'", "`a", "0x", "#", "\"\\q\""] {
            assert!(split(text).is_err(), "{text}");
        }
        assert_eq!(split("x := \"abc").unwrap_err().at, 5);
    }
}
