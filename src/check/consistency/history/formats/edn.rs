//! Parses EDN, the data notation of Clojure, compatibly with `clojure.edn`.
//!
//! The parser is hand-written: histories use few kinds of values, and a library would pull in big integers
//! and decimals.
//!
//! Source: <https://github.com/edn-format/edn>, and `EdnReader.java` of Clojure 1.12 where the specification
//! is silent. Tags, metadata and forms discarded by `#_` are skipped, except that the tag of
//! `jepsen.independent` marks a pair as a key and a value. Characters and symbols become text. Numbers other
//! than 64-bit integers are kept as normalized digits (`inf`, `1.5`, ratios in lowest terms).
use std::borrow::Cow;

use super::ParseError;

/// An EDN value with its location in the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Form<'a> {
    /// The byte offset at which the form starts.
    pub at: usize,
    /// The value.
    pub what: Element<'a>,
}

/// An EDN value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Element<'a> {
    /// `nil`
    Nil,
    /// `true`, `false`
    Bool(bool),
    /// An integer that fits into 64 bits.
    Int(i64),
    /// Any other number, as text.
    Number(Cow<'a, str>),
    /// A string, a symbol or a character.
    Text(Cow<'a, str>),
    /// `:keyword`, without the colon.
    Keyword(Cow<'a, str>),
    /// `[…]` or `(…)`
    List(Vec<Form<'a>>),
    /// `#{…}`
    Set(Vec<Form<'a>>),
    /// `#jepsen.independent.Tuple [key value]`
    Tuple(Box<(Form<'a>, Form<'a>)>),
    /// `{…}`, as pairs of key and value.
    Map(Vec<(Form<'a>, Form<'a>)>),
}

impl Element<'_> {
    /// Returns the text of a keyword, symbol or string.
    pub fn word(&self) -> Option<&str> {
        match self {
            Self::Text(it) | Self::Keyword(it) => Some(it),
            _ => None,
        }
    }
}

/// The maximum nesting depth. Deeper input is rejected so that it cannot overflow the stack.
pub const MAX_DEPTH: usize = 200;

/// Parses all forms of a text, in linear time.
pub fn read(text: &str) -> Result<Vec<Form<'_>>, ParseError> {
    let mut reader = Reader::new(text);
    let mut forms = Vec::new();
    while let Some(form) = reader.next()? {
        forms.push(form);
    }
    Ok(forms)
}

/// A streaming parser that returns one form at a time.
#[derive(Debug)]
pub struct Reader<'a> {
    text: &'a str,
    at: usize,
    depth: usize,
}

impl<'a> Reader<'a> {
    /// Creates a reader at the start of `text`.
    pub fn new(text: &'a str) -> Self {
        Self::from(text, 0)
    }

    /// Creates a reader at the byte offset `at`.
    pub fn from(text: &'a str, at: usize) -> Self {
        Self { text, at, depth: 0 }
    }

    /// Parses the next form. Returns `None` at the end of the text.
    #[expect(clippy::should_implement_trait, reason = "an iterator cannot fail between its items")]
    pub fn next(&mut self) -> Result<Option<Form<'a>>, ParseError> {
        self.skip()?;
        match self.peek() {
            None => Ok(None),
            Some(closing @ (b']' | b')' | b'}')) => {
                Err(self.error(format!("unmatched `{}`", char::from(closing))))
            }
            Some(_) => self.form().map(Some),
        }
    }

    /// Consumes the opening bracket of a list, and returns `true` if there was one. Read the items with
    /// [`next_item`](Self::next_item).
    pub fn enter_list(&mut self) -> Result<bool, ParseError> {
        self.skip()?;
        let enters = matches!(self.peek(), Some(b'[' | b'('));
        self.at += usize::from(enters);
        Ok(enters)
    }

    /// Parses the next item of the list that was entered. Returns `None` at the end of the list.
    pub fn next_item(&mut self) -> Result<Option<Form<'a>>, ParseError> {
        self.skip()?;
        match self.peek() {
            Some(b']' | b')') => {
                self.at += 1;
                Ok(None)
            }
            None => Err(self.error("the list is not closed: `]` is missing")),
            Some(_) => self.form().map(Some),
        }
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, problem: impl Into<String>) -> ParseError {
        ParseError::at(self.text, self.at, problem)
    }

    fn descend(&mut self) -> Result<(), ParseError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(self.error(format!("nested more than {MAX_DEPTH} levels deep")));
        }
        Ok(())
    }

    /// Skips whitespace, commas, comments and `#_` forms.
    fn skip(&mut self) -> Result<(), ParseError> {
        loop {
            match self.peek() {
                Some(b' ' | b'\t' | b'\r' | b'\n' | b',' | 0x0b | 0x0c | 0x1c..=0x1f) => self.at += 1,
                Some(b';') => self.at += self.rest().find('\n').unwrap_or(self.rest().len()),
                Some(b'#') if self.rest().starts_with("#_") => {
                    self.at += 2;
                    self.descend()?;
                    self.nested()?;
                    self.depth -= 1;
                }
                Some(0x80..) => match self.rest().chars().next() {
                    Some(space) if space.is_whitespace() || space == '\u{feff}' => {
                        self.at += space.len_utf8()
                    }
                    _ => return Ok(()),
                },
                _ => return Ok(()),
            }
        }
    }

    /// Parses a required form. The end of the text is an error.
    fn nested(&mut self) -> Result<Form<'a>, ParseError> {
        self.skip()?;
        if self.peek().is_none() {
            return Err(self.error("expected a value, found the end of the text"));
        }
        self.form()
    }

    fn form(&mut self) -> Result<Form<'a>, ParseError> {
        self.descend()?;
        let at = self.at;
        let what = match self.peek() {
            Some(b'[') => Element::List(self.items(1, b']')?),
            Some(b'(') => Element::List(self.items(1, b')')?),
            Some(b'{') => Element::Map(self.pairs()?),
            Some(b'"') => Element::Text(self.string()?),
            Some(b'\\') => Element::Text(self.character()?),
            Some(b'^') => self.after_metadata(1)?,
            Some(b'#') => self.dispatched()?,
            _ => self.atom()?,
        };
        self.depth -= 1;
        Ok(Form { at, what })
    }

    /// Parses a form that starts with the dispatch character `#`.
    fn dispatched(&mut self) -> Result<Element<'a>, ParseError> {
        let begin = self.at;
        match self.text.as_bytes().get(begin + 1) {
            Some(b'{') => Ok(Element::Set(self.items(2, b'}')?)),
            Some(b'^') => self.after_metadata(2),
            Some(b'#') => {
                self.at += 2;
                self.token();
                match &self.text[begin..self.at] {
                    "##Inf" => Ok(Element::Number("inf".into())),
                    "##-Inf" => Ok(Element::Number("-inf".into())),
                    "##NaN" => Ok(Element::Number("NaN".into())),
                    it => Err(ParseError::at(
                        self.text,
                        begin,
                        format!("expected ##Inf, ##-Inf or ##NaN, found `{it}`"),
                    )),
                }
            }
            Some(b':') => self.namespaced_map(),
            Some(it) if it.is_ascii_alphabetic() || *it >= 0x80 => {
                self.at += 1;
                let tag = self.token();
                Ok(match self.nested()?.what {
                    Element::List(items) if items.len() == 2 && tag.starts_with("jepsen.independent") => {
                        let mut items = items.into_iter();
                        let pair = items.next().zip(items.next()).expect("the list has two items");
                        Element::Tuple(Box::new(pair))
                    }
                    what => what,
                })
            }
            _ => Err(self.error("`#` must begin a set (#{1 2}), a tag (#inst) or a discarded form (#_)")),
        }
    }

    /// Parses `^metadata form` and returns only the form.
    fn after_metadata(&mut self, sign: usize) -> Result<Element<'a>, ParseError> {
        self.at += sign;
        self.nested()?;
        Ok(self.nested()?.what)
    }

    /// Parses a namespaced map, `#:name{:key value}`, and qualifies its keywords with the namespace.
    fn namespaced_map(&mut self) -> Result<Element<'a>, ParseError> {
        self.at += 2;
        let name = self.token();
        self.skip()?;
        if self.peek() != Some(b'{') {
            return Err(self.error("expected a map after a namespace like #:person"));
        }
        let mut pairs = self.pairs()?;
        for (key, _) in &mut pairs {
            if let Element::Keyword(word) = &mut key.what {
                *word = match word.strip_prefix("_/") {
                    Some(bare) => bare.to_owned().into(),
                    None if word.contains('/') => continue,
                    None => format!("{name}/{word}").into(),
                };
            }
        }
        Ok(Element::Map(pairs))
    }

    fn items(&mut self, opening: usize, closing: u8) -> Result<Vec<Form<'a>>, ParseError> {
        let begin = self.at;
        self.at += opening;
        let mut items = Vec::new();
        loop {
            self.skip()?;
            match self.peek() {
                Some(byte) if byte == closing => {
                    self.at += 1;
                    return Ok(items);
                }
                Some(wrong @ (b']' | b')' | b'}')) => {
                    let (wanted, wrong) = (char::from(closing), char::from(wrong));
                    return Err(self.error(format!("expected `{wanted}`, found `{wrong}`")));
                }
                None => {
                    let problem =
                        format!("this collection is never closed: `{}` is missing", char::from(closing));
                    return Err(ParseError::at(self.text, begin, problem));
                }
                Some(_) => items.push(self.form()?),
            }
        }
    }

    fn pairs(&mut self) -> Result<Vec<(Form<'a>, Form<'a>)>, ParseError> {
        let begin = self.at;
        let mut items = self.items(1, b'}')?.into_iter();
        let mut pairs = Vec::with_capacity(items.len() / 2);
        while let Some(key) = items.next() {
            let Some(value) = items.next() else {
                return Err(ParseError::at(self.text, begin, "this map has a key without a value"));
            };
            pairs.push((key, value));
        }
        Ok(pairs)
    }

    fn string(&mut self) -> Result<Cow<'a, str>, ParseError> {
        let begin = self.at + 1;
        let unterminated = || ParseError::at(self.text, begin - 1, "this string has no closing quote");
        let body = &self.text[begin..];
        let end = body.find(['"', '\\']).ok_or_else(unterminated)?;
        if body.as_bytes()[end] == b'"' {
            self.at = begin + end + 1;
            return Ok(Cow::Borrowed(&body[..end]));
        }
        let mut text = String::from(&body[..end]);
        let mut rest = &body[end..];
        loop {
            let plain = rest.find(['"', '\\']).ok_or_else(unterminated)?;
            text.push_str(&rest[..plain]);
            if rest.as_bytes()[plain] == b'"' {
                self.at = self.text.len() - rest.len() + plain + 1;
                return Ok(Cow::Owned(text));
            }
            rest = &rest[plain + 1..];
            let (character, length) = escaped(rest).ok_or_else(|| {
                let allowed =
                    "invalid escape: expected \\t, \\r, \\n, \\b, \\f, \\\\, \\\", \\uXXXX or 1 to 3 octal digits";
                ParseError::at(self.text, self.text.len() - rest.len() - 1, allowed)
            })?;
            text.push(character);
            rest = &rest[length..];
        }
    }

    /// Parses a character literal: `\a`, `\newline`, `\u0041` or `\o101`.
    fn character(&mut self) -> Result<Cow<'a, str>, ParseError> {
        let begin = self.at + 1;
        let Some(first) = self.text[begin..].chars().next() else {
            return Err(self.error("expected a character, found the end of the text"));
        };
        self.at = begin + first.len_utf8();
        self.token();
        let name = &self.text[begin..self.at];
        let character = match name {
            "newline" => "\n",
            "space" => " ",
            "tab" => "\t",
            "return" => "\r",
            "backspace" => "\u{8}",
            "formfeed" => "\u{c}",
            _ if name.len() == first.len_utf8() => name,
            _ => {
                let code = match first {
                    'u' if name.len() == 5 => u32::from_str_radix(&name[1..], 16).ok(),
                    'o' => u32::from_str_radix(&name[1..], 8).ok(),
                    _ => None,
                };
                let character = code.map(|code| char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER));
                let wrong = || ParseError::at(self.text, begin - 1, format!("`\\{name}` is not a character"));
                return Ok(character.ok_or_else(wrong)?.to_string().into());
            }
        };
        Ok(Cow::Borrowed(character))
    }

    /// Consumes and returns the text up to the next whitespace or delimiter.
    fn token(&mut self) -> &'a str {
        let rest = self.rest();
        let ends = |c: char| c.is_whitespace() || ",[](){}\";\\^".contains(c);
        let token = &rest[..rest.find(ends).unwrap_or(rest.len())];
        self.at += token.len();
        token
    }

    fn atom(&mut self) -> Result<Element<'a>, ParseError> {
        let token = self.token();
        Ok(match token {
            "" => {
                let found = self.rest().chars().next().unwrap_or(' ');
                return Err(self.error(format!("expected a value, found `{found}`")));
            }
            "nil" => Element::Nil,
            "true" => Element::Bool(true),
            "false" => Element::Bool(false),
            _ => match token.strip_prefix(':') {
                Some("") => {
                    self.at -= 1;
                    return Err(self.error("`:` without a name (this may be JSON, which from_jsonl reads)"));
                }
                Some(word) => Element::Keyword(word.into()),
                None => number(token).unwrap_or(Element::Text(token.into())),
            },
        })
    }
}

/// Decodes the escape sequence after a backslash. Returns the character and the length of the sequence in
/// bytes.
fn escaped(rest: &str) -> Option<(char, usize)> {
    let first = rest.chars().next()?;
    Some(match first {
        't' => ('\t', 1),
        'r' => ('\r', 1),
        'n' => ('\n', 1),
        'b' => ('\u{8}', 1),
        'f' => ('\u{c}', 1),
        '\\' | '"' | '/' => (first, 1),
        'u' => utf16(rest)?,
        '0'..='7' => {
            let length = rest.bytes().take(3).take_while(|it| (b'0'..=b'7').contains(it)).count();
            (char::from_u32(u32::from_str_radix(&rest[..length], 8).ok()?)?, length)
        }
        _ => return None,
    })
}

/// Decodes an escape such as `u0041`, or a UTF-16 surrogate pair of two such escapes.
fn utf16(rest: &str) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = rest.get(at..at + 4).filter(|it| it.bytes().all(|digit| digit.is_ascii_hexdigit()))?;
        u16::from_str_radix(digits, 16).ok()
    };
    let first = unit(1)?;
    let second = if rest.get(5..7) == Some("\\u") { unit(7) } else { None };
    let mut decoded = char::decode_utf16([Some(first), second].into_iter().flatten());
    match decoded.next()? {
        Ok(character) => Some((character, if character.len_utf16() == 2 { 11 } else { 5 })),
        Err(_) => Some((char::REPLACEMENT_CHARACTER, 5)),
    }
}

/// Parses a number in Clojure's syntax and normalizes it. Returns `None` if the token is to be treated as a
/// symbol.
fn number(token: &str) -> Option<Element<'static>> {
    let digits = token.strip_prefix(['-', '+']).unwrap_or(token);
    if !digits.starts_with(|it: char| it.is_ascii_digit()) {
        return None;
    }
    let negative = token.starts_with('-');
    let whole = |number: i128| match i64::try_from(if negative { -number } else { number }) {
        Ok(number) => Element::Int(number),
        Err(_) => Element::Number(if negative { -number } else { number }.to_string().into()),
    };
    let bare = digits.strip_suffix(['N', 'M']).unwrap_or(digits);
    if let Some(hexadecimal) = bare.strip_prefix("0x").or_else(|| bare.strip_prefix("0X")) {
        return i128::from_str_radix(hexadecimal, 16).ok().map(whole);
    }
    if bare.bytes().all(|it| it.is_ascii_digit()) {
        let base = if bare.len() > 1 && bare.starts_with('0') { 8 } else { 10 };
        if let Ok(number) = i128::from_str_radix(bare, base) {
            return Some(whole(number));
        }
        let sign = if negative { "-" } else { "" };
        return Some(Element::Number(format!("{sign}{bare}").into()));
    }
    if let Some((numerator, denominator)) = bare.split_once('/') {
        let (numerator, denominator) =
            (numerator.parse::<i128>().ok()?, denominator.parse::<i128>().ok().filter(|it| *it > 0)?);
        let common = common_divisor(numerator, denominator);
        let (numerator, denominator) = (numerator / common, denominator / common);
        let sign = if negative { "-" } else { "" };
        return Some(if denominator == 1 {
            whole(numerator)
        } else {
            Element::Number(format!("{sign}{numerator}/{denominator}").into())
        });
    }
    if let Some((base, number)) = bare.split_once(['r', 'R']) {
        let base = base.parse().ok().filter(|it| (2..=36).contains(it))?;
        return i128::from_str_radix(number, base).ok().map(whole);
    }
    if digits.ends_with('M') {
        return None; // A decimal keeps all its digits: 1.50M differs from 1.5M.
    }
    token.parse::<f64>().ok().map(|it| Element::Number(format!("{it:?}").into()))
}

fn common_divisor(a: i128, b: i128) -> i128 {
    if b == 0 { a.max(1) } else { common_divisor(b, a % b) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn one(text: &str) -> Element<'_> {
        let mut forms = read(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(forms.len(), 1, "{text}");
        forms.remove(0).what
    }

    fn text(it: &str) -> Element<'_> {
        Element::Text(it.into())
    }

    fn digits(it: &str) -> Element<'_> {
        Element::Number(it.into())
    }

    #[test]
    fn atoms_are_parsed_as_in_clojure() {
        for (written, wanted) in [
            ("nil", Element::Nil),
            ("false", Element::Bool(false)),
            ("-17", Element::Int(-17)),
            ("+3N", Element::Int(3)),
            ("0x1F", Element::Int(31)),
            ("017", Element::Int(15)),
            ("2r101", Element::Int(5)),
            ("4/2", Element::Int(2)),
            ("-6/4", digits("-3/2")),
            ("123456789012345678901234567890N", digits("123456789012345678901234567890")),
            ("-9223372036854775808", Element::Int(i64::MIN)),
            ("1.50", digits("1.5")),
            ("1e3", digits("1000.0")),
            ("1.50M", text("1.50M")),
            ("##-Inf", digits("-inf")),
            ("- ", text("-")),
            ("a/b", text("a/b")),
            (":append", Element::Keyword("append".into())),
            (":jepsen/nemesis", Element::Keyword("jepsen/nemesis".into())),
            (r#""a\"b\bc\u0041\101""#, text("a\"b\u{8}cAA")),
            (r#""\ud83d\ude00\ud83d""#, text("\u{1f600}\u{fffd}")),
            (r"\,", text(",")),
            (r"\(", text("(")),
            (r"\newline", text("\n")),
            (r"\u0041", text("A")),
            (r"\o101", text("A")),
            (r"\é", text("é")),
            (r#"#inst "2024-01-01""#, text("2024-01-01")),
            ("^{:doc 1} ^:dynamic x", text("x")),
            ("#_ #_ 1 2 3", Element::Int(3)),
        ] {
            assert_eq!(one(written), wanted, "{written}");
        }
    }

    #[test]
    fn collections_are_parsed() {
        assert!(matches!(one("[1 2, (3) #{4} ##Inf 3]"), Element::List(items) if items.len() == 6));
        assert!(matches!(one("#jepsen.independent.Tuple [1 2]"), Element::Tuple(_)));
        assert!(matches!(one("#{1 2}"), Element::Set(items) if items.len() == 2));
        assert!(
            matches!(one("{:a 1 #_ :ignored :b ; a comment\n 2}"), Element::Map(pairs) if pairs.len() == 2)
        );
        let Element::Map(pairs) = one("#:op{:f 1 :_/g 2 :h/i 3}") else { panic!() };
        let names: Vec<_> = pairs.iter().filter_map(|(key, _)| key.what.word()).collect();
        assert_eq!(names, ["op/f", "g", "h/i"]);
    }

    #[test]
    fn errors_name_line_and_column() {
        for (text, line, column) in [
            ("[1 2", 1, 1),
            ("{:a\n 1]", 2, 3),
            ("{:a}", 1, 1),
            ("]", 1, 1),
            ("\n \"abc", 2, 2),
            ("\"a\\qb\"", 1, 3),
            ("#_", 1, 3),
            ("{\"a\": 1}", 1, 5),
            ("[1 #<Object>]", 1, 4),
            (r"\nowhere", 1, 1),
            ("##Info", 1, 1),
        ] {
            match read(text) {
                Err(ParseError::Syntax { line: l, column: c, .. }) => {
                    assert_eq!((l, c), (line, column), "{text}")
                }
                other => panic!("{text}: {other:?}"),
            }
        }
        for deep in ["[", "#_", "#a ", "^a ", "{1 ", "#{", "'("] {
            assert!(read(&deep.repeat(100_000)).is_err(), "{deep}");
        }
    }

    proptest! {
        #[test]
        fn parser_never_panics(text in r#"([\[\](){}#^:"\\_;/ ,0-9a-fnruxNM.+-]|##Inf|\\u|#_|é|\n){0,40}"#) {
            let _ = read(&text);
        }
    }
}
