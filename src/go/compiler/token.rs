//! The lexer, including Go's automatic semicolon insertion.
use std::sync::Arc;

use super::diagnostic::{CompileResult, error};

/// A lexical token.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Token {
    Name(Arc<str>),
    /// One of [`KEYWORDS`].
    Keyword(&'static str),
    /// One of [`OPERATORS`].
    Operator(&'static str),
    Int(i128),
    Float(f64),
    Rune(char),
    Text(Arc<str>),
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
            Self::Int(it) => write!(f, "literal {it}"),
            Self::Float(it) => write!(f, "literal {it}"),
            Self::Rune(it) => write!(f, "literal {it:?}"),
            Self::Text(it) => write!(f, "literal {it:?}"),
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
            Self::Name(_) | Self::Int(_) | Self::Float(_) | Self::Rune(_) | Self::Text(_) => true,
            Self::Keyword(it) => ["break", "continue", "fallthrough", "return"].contains(it),
            Self::Operator(it) => ["++", "--", ")", "]", "}"].contains(it),
            Self::Semicolon(_) | Self::End => false,
        }
    }
}

/// Splits the source into tokens.
pub(crate) fn tokens(text: &str) -> CompileResult<Vec<Spanned>> {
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
        } else if rest.starts_with("/*") {
            let Some(length) = rest.find("*/") else {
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
    let after_point = rest[first.len_utf8()..].starts_with(|it: char| it.is_ascii_digit());
    if first.is_ascii_digit() || first == '.' && after_point {
        return number(rest, at);
    }
    match first {
        '"' | '\u{201c}' => quoted(rest, at),
        '`' => {
            let Some(length) = rest[1..].find('`') else {
                return error(at, "syntax error: string not terminated");
            };
            Ok((Token::Text(rest[1..=length].replace('\r', "").into()), length + 2))
        }
        '\'' => {
            let mut chars = rest[1..].char_indices();
            let (_, inside) = chars.next().unwrap_or((0, '\n'));
            let (rune, used) =
                if inside == '\\' { escape(&rest[1..], at)? } else { (inside, inside.len_utf8()) };
            if inside == '\n' || !rest[1 + used..].starts_with('\'') {
                return error(at, "syntax error: more than one character in rune literal");
            }
            Ok((Token::Rune(rune), used + 2))
        }
        ';' => Ok((Token::Semicolon(true), 1)),
        _ => match OPERATORS.iter().find(|it| rest.starts_with(**it)) {
            Some(operator) => Ok((Token::Operator(operator), operator.len())),
            None => error(at, format!("invalid character U+{:04X} {first:?}", u32::from(first))),
        },
    }
}

fn number(rest: &str, at: u32) -> CompileResult<(Token, usize)> {
    let radix = match rest.get(..2).map(str::to_ascii_lowercase).as_deref() {
        Some("0x") => 16,
        Some("0b") => 2,
        Some("0o") => 8,
        _ => 10,
    };
    if radix != 10 {
        let end = rest.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(rest.len());
        let digits = rest[2..end].replace('_', "");
        return match i128::from_str_radix(&digits, radix) {
            Ok(it) => Ok((Token::Int(it), end)),
            Err(_) => error(at, format!("invalid number {}", &rest[..end])),
        };
    }
    let mut end = 0;
    let mut last = ' ';
    for (offset, it) in rest.char_indices() {
        let operator = (it == '+' || it == '-') && (last == 'e' || last == 'E');
        if !(it.is_ascii_digit() || it == '.' || it == '_' || it == 'e' || it == 'E' || operator) {
            break;
        }
        (end, last) = (offset + 1, it);
    }
    let digits = rest[..end].replace('_', "");
    if let Ok(it) = digits.parse::<i128>() {
        // A leading zero means octal, as in C.
        let octal = digits.len() > 1 && digits.starts_with('0');
        let it = if octal { i128::from_str_radix(&digits, 8).ok() } else { Some(it) };
        return it
            .map_or_else(|| error(at, format!("invalid number {digits}")), |it| Ok((Token::Int(it), end)));
    }
    match digits.parse::<f64>() {
        Ok(it) if it.is_finite() => Ok((Token::Float(it), end)),
        _ => error(at, format!("invalid number {digits}")),
    }
}

/// Reads an interpreted string literal. Typographic quotes, as printed in books, are accepted too.
fn quoted(rest: &str, at: u32) -> CompileResult<(Token, usize)> {
    let mut text = String::new();
    let mut offset = rest.chars().next().map_or(1, char::len_utf8);
    while let Some(it) = rest[offset..].chars().next() {
        match it {
            '"' | '\u{201d}' => return Ok((Token::Text(text.into()), offset + it.len_utf8())),
            '\n' => break,
            '\\' => {
                let (escaped, used) = escape(&rest[offset..], at + offset as u32)?;
                text.push(escaped);
                offset += used;
            }
            _ => {
                text.push(it);
                offset += it.len_utf8();
            }
        }
    }
    error(at, "syntax error: newline in string")
}

/// Returns the character of the escape sequence at the start of `rest`, and the sequence's length.
fn escape(rest: &str, at: u32) -> CompileResult<(char, usize)> {
    let letter = rest[1..].chars().next().unwrap_or(' ');
    let simple = [
        ('n', '\n'),
        ('t', '\t'),
        ('r', '\r'),
        ('\\', '\\'),
        ('"', '"'),
        ('\'', '\''),
        ('a', '\x07'),
        ('0', '\0'),
    ];
    if let Some((_, it)) = simple.iter().find(|it| it.0 == letter && letter != '0') {
        return Ok((*it, 2));
    }
    let digits = match letter {
        'x' => 2,
        'u' => 4,
        'U' => 8,
        _ => return error(at, "unknown escape"),
    };
    let code =
        rest.get(2..2 + digits).and_then(|it| u32::from_str_radix(it, 16).ok()).and_then(char::from_u32);
    code.map_or_else(|| error(at, "escape is invalid Unicode code point"), |it| Ok((it, 2 + digits)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token_list(text: &str) -> String {
        tokens(text).unwrap().iter().map(|it| it.token.to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn semicolons_are_inserted_at_line_ends() {
        assert_eq!(token_list("x := 1\ny"), "name x := literal 1 newline name y newline EOF");
        assert_eq!(token_list("f(1,\n2)"), "name f ( literal 1 comma literal 2 ) newline EOF");
        assert_eq!(token_list("a +\nb // c\n"), "name a + name b newline EOF");
        assert_eq!(token_list("a /* x\n */ b"), "name a newline name b newline EOF");
    }

    #[test]
    fn literals_have_their_go_values() {
        let first = |text: &str| tokens(text).unwrap()[0].token.clone();
        assert_eq!(first("0x1F"), Token::Int(31));
        assert_eq!(first("010"), Token::Int(8));
        assert_eq!(first("1_000"), Token::Int(1000));
        assert_eq!(first("2.5e-1"), Token::Float(0.25));
        assert_eq!(first(r#""a\n\u00e9""#), Token::Text("a\né".into()));
        assert_eq!(first("'\\n'"), Token::Rune('\n'));
        assert_eq!(first("`a\\n`"), Token::Text("a\\n".into()));
    }

    #[test]
    fn unterminated_tokens_are_reported_at_their_start() {
        for text in ["\"abc", "x /* y", "'ab'", "`a", "0x", "#", "\"\\q\""] {
            assert!(tokens(text).is_err(), "{text}");
        }
        assert_eq!(tokens("x := \"abc").unwrap_err().at, 5);
    }
}
