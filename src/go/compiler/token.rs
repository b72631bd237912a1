//! Words, numbers, texts and signs, and the semicolons that nobody writes.
use std::sync::Arc;

use super::problem::{Sense, wrong};

/// A piece of the text.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Token {
    Name(Arc<str>),
    /// One of [`KEYWORDS`].
    Keyword(&'static str),
    /// One of [`SIGNS`].
    Sign(&'static str),
    Int(i128),
    Float(f64),
    Rune(char),
    Text(Arc<str>),
    /// A semicolon, and whether it stands there: else a line ends.
    Semicolon(bool),
    End,
}

/// A token, and where it begins.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Placed {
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

/// Longer ones first, so that the first that fits is right.
const SIGNS: [&str; 47] = [
    "<<=", ">>=", "&^=", "...", "&&", "||", "<-", "++", "--", "==", "!=", "<=", ">=", ":=", "+=", "-=", "*=",
    "/=", "%=", "&=", "|=", "^=", "<<", ">>", "&^", "+", "-", "*", "/", "%", "&", "|", "^", "<", ">", "=",
    "!", "(", ")", "[", "]", "{", "}", ",", ".", ":", "~",
];

impl std::fmt::Display for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Name(name) => write!(f, "name {name}"),
            Self::Keyword(it) => write!(f, "keyword {it}"),
            Self::Sign(",") => write!(f, "comma"),
            Self::Sign(it) => write!(f, "{it}"),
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
    /// Whether a line that ends behind it ends a statement.
    fn ends_statement(&self) -> bool {
        match self {
            Self::Name(_) | Self::Int(_) | Self::Float(_) | Self::Rune(_) | Self::Text(_) => true,
            Self::Keyword(it) => ["break", "continue", "fallthrough", "return"].contains(it),
            Self::Sign(it) => ["++", "--", ")", "]", "}"].contains(it),
            Self::Semicolon(_) | Self::End => false,
        }
    }
}

/// The text in pieces.
pub(crate) fn tokens(text: &str) -> Sense<Vec<Placed>> {
    let mut found: Vec<Placed> = Vec::new();
    let mut at = usize::from(text.starts_with('\u{feff}')) * 3;
    loop {
        let (next, newline) = skip(text, at)?;
        let ends = found.last().is_some_and(|it| it.token.ends_statement());
        let rest = &text[next..];
        if ends && (newline.is_some() || rest.is_empty()) {
            found.push(Placed { token: Token::Semicolon(false), at: newline.unwrap_or(next) as u32 });
        }
        if rest.is_empty() {
            found.push(Placed { token: Token::End, at: next as u32 });
            return Ok(found);
        }
        let (token, length) = token(rest, next as u32)?;
        found.push(Placed { token, at: next as u32 });
        at = next + length;
    }
}

/// Behind blanks and comments; and where the first line ended on the way.
fn skip(text: &str, mut at: usize) -> Sense<(usize, Option<usize>)> {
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
                return wrong(at as u32, "syntax error: comment not terminated");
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

/// The token that `rest` begins with, and its length.
fn token(rest: &str, at: u32) -> Sense<(Token, usize)> {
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
                return wrong(at, "syntax error: string not terminated");
            };
            Ok((Token::Text(rest[1..=length].replace('\r', "").into()), length + 2))
        }
        '\'' => {
            let mut chars = rest[1..].char_indices();
            let (_, inside) = chars.next().unwrap_or((0, '\n'));
            let (rune, used) =
                if inside == '\\' { escape(&rest[1..], at)? } else { (inside, inside.len_utf8()) };
            if inside == '\n' || !rest[1 + used..].starts_with('\'') {
                return wrong(at, "syntax error: more than one character in rune literal");
            }
            Ok((Token::Rune(rune), used + 2))
        }
        ';' => Ok((Token::Semicolon(true), 1)),
        _ => match SIGNS.iter().find(|it| rest.starts_with(**it)) {
            Some(sign) => Ok((Token::Sign(sign), sign.len())),
            None => wrong(at, format!("invalid character U+{:04X} {first:?}", u32::from(first))),
        },
    }
}

fn number(rest: &str, at: u32) -> Sense<(Token, usize)> {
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
            Err(_) => wrong(at, format!("invalid number {}", &rest[..end])),
        };
    }
    let mut end = 0;
    let mut last = ' ';
    for (place, it) in rest.char_indices() {
        let sign = (it == '+' || it == '-') && (last == 'e' || last == 'E');
        if !(it.is_ascii_digit() || it == '.' || it == '_' || it == 'e' || it == 'E' || sign) {
            break;
        }
        (end, last) = (place + 1, it);
    }
    let digits = rest[..end].replace('_', "");
    if let Ok(it) = digits.parse::<i128>() {
        // A leading zero means octal, as in C.
        let octal = digits.len() > 1 && digits.starts_with('0');
        let it = if octal { i128::from_str_radix(&digits, 8).ok() } else { Some(it) };
        return it
            .map_or_else(|| wrong(at, format!("invalid number {digits}")), |it| Ok((Token::Int(it), end)));
    }
    match digits.parse::<f64>() {
        Ok(it) if it.is_finite() => Ok((Token::Float(it), end)),
        _ => wrong(at, format!("invalid number {digits}")),
    }
}

/// A text in quotes; typographic ones, as books print them, are taken for what they mean.
fn quoted(rest: &str, at: u32) -> Sense<(Token, usize)> {
    let mut text = String::new();
    let mut place = rest.chars().next().map_or(1, char::len_utf8);
    while let Some(it) = rest[place..].chars().next() {
        match it {
            '"' | '\u{201d}' => return Ok((Token::Text(text.into()), place + it.len_utf8())),
            '\n' => break,
            '\\' => {
                let (escaped, used) = escape(&rest[place..], at + place as u32)?;
                text.push(escaped);
                place += used;
            }
            _ => {
                text.push(it);
                place += it.len_utf8();
            }
        }
    }
    wrong(at, "syntax error: newline in string")
}

/// What a backslash and what follows it stand for, and how long that is.
fn escape(rest: &str, at: u32) -> Sense<(char, usize)> {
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
        _ => return wrong(at, "unknown escape"),
    };
    let code =
        rest.get(2..2 + digits).and_then(|it| u32::from_str_radix(it, 16).ok()).and_then(char::from_u32);
    code.map_or_else(|| wrong(at, "escape is invalid Unicode code point"), |it| Ok((it, 2 + digits)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signs(text: &str) -> String {
        tokens(text).unwrap().iter().map(|it| it.token.to_string()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn lines_end_statements_where_they_can() {
        assert_eq!(signs("x := 1\ny"), "name x := literal 1 newline name y newline EOF");
        assert_eq!(signs("f(1,\n2)"), "name f ( literal 1 comma literal 2 ) newline EOF");
        assert_eq!(signs("a +\nb // c\n"), "name a + name b newline EOF");
        assert_eq!(signs("a /* x\n */ b"), "name a newline name b newline EOF");
    }

    #[test]
    fn numbers_and_texts_mean_what_they_do_in_go() {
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
    fn what_is_not_finished_is_refused_where_it_begins() {
        for text in ["\"abc", "x /* y", "'ab'", "`a", "0x", "#", "\"\\q\""] {
            assert!(tokens(text).is_err(), "{text}");
        }
        assert_eq!(tokens("x := \"abc").unwrap_err().at, 5);
    }
}
