//! Reading EDN, the data notation of Clojure, as `clojure.edn` does.
//!
//! The parser is hand-written to save a dependency, with big integers and decimals, for the few kinds of values in a history.
//!
//! Source: <https://github.com/edn-format/edn>, and `EdnReader.java` of Clojure 1.12 for what it leaves open. Tags are
//! read past (`#jepsen.independent.Tuple [k v]` is `[k v]`), as are metadata and what `#_` discards. Histories know
//! whole numbers of 64 bits, text and lists; so other atoms are text: characters as themselves, symbols by their name,
//! other numbers as they are written (`##Inf`, `1.5`, ratios in lowest terms).
use std::borrow::Cow;

use super::Unreadable;

/// A piece of EDN and where it began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Form<'a> {
    /// The byte where it begins.
    pub at: usize,
    /// What it is.
    pub what: What<'a>,
}

/// A piece of EDN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What<'a> {
    /// `nil`
    Nil,
    /// `true`, `false`
    Bool(bool),
    /// A whole number within 64 bits.
    Int(i64),
    /// Any other number, in digits.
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
    /// `{…}`: keys and values in turn.
    Map(Vec<(Form<'a>, Form<'a>)>),
}

impl What<'_> {
    /// The text of a keyword, symbol or string.
    pub fn word(&self) -> Option<&str> {
        match self {
            Self::Text(it) | Self::Keyword(it) => Some(it),
            _ => None,
        }
    }
}

/// How deep forms may be nested; deeper text is refused rather than overflowing the stack.
pub const DEEPEST: usize = 200;

/// All forms of a text. O(length).
pub fn read(text: &str) -> Result<Vec<Form<'_>>, Unreadable> {
    let mut reader = Reader::new(text);
    let mut forms = Vec::new();
    while let Some(form) = reader.next()? {
        forms.push(form);
    }
    Ok(forms)
}

/// Reads one form after the other.
#[derive(Debug)]
pub struct Reader<'a> {
    text: &'a str,
    at: usize,
    depth: usize,
}

impl<'a> Reader<'a> {
    /// Reads from the beginning.
    pub fn new(text: &'a str) -> Self {
        Self::from(text, 0)
    }

    /// Reads from a byte on.
    pub fn from(text: &'a str, at: usize) -> Self {
        Self { text, at, depth: 0 }
    }

    /// The next form, or none at the end of the text.
    #[expect(clippy::should_implement_trait, reason = "an iterator cannot fail between its items")]
    pub fn next(&mut self) -> Result<Option<Form<'a>>, Unreadable> {
        self.skip()?;
        match self.peek() {
            None => Ok(None),
            Some(closing @ (b']' | b')' | b'}')) => {
                Err(self.fault(format!("`{}` closes nothing", char::from(closing))))
            }
            Some(_) => self.form().map(Some),
        }
    }

    /// Goes into the list that begins here, if one does: its items are then read by [`next_item`](Self::next_item).
    pub fn enter_list(&mut self) -> Result<bool, Unreadable> {
        self.skip()?;
        let enters = matches!(self.peek(), Some(b'[' | b'('));
        self.at += usize::from(enters);
        Ok(enters)
    }

    /// The next item of the list that was entered, or none where it ends.
    pub fn next_item(&mut self) -> Result<Option<Form<'a>>, Unreadable> {
        self.skip()?;
        match self.peek() {
            Some(b']' | b')') => {
                self.at += 1;
                Ok(None)
            }
            None => Err(self.fault("the list is not closed: `]` is missing")),
            Some(_) => self.form().map(Some),
        }
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn fault(&self, problem: impl Into<String>) -> Unreadable {
        Unreadable::at(self.text, self.at, problem)
    }

    fn deeper(&mut self) -> Result<(), Unreadable> {
        self.depth += 1;
        if self.depth > DEEPEST {
            return Err(self.fault(format!("nested more than {DEEPEST} levels deep")));
        }
        Ok(())
    }

    /// Skips space, commas, comments and `#_` forms.
    fn skip(&mut self) -> Result<(), Unreadable> {
        loop {
            match self.peek() {
                Some(b' ' | b'\t' | b'\r' | b'\n' | b',' | 0x0b | 0x0c | 0x1c..=0x1f) => self.at += 1,
                Some(b';') => self.at += self.rest().find('\n').unwrap_or(self.rest().len()),
                Some(b'#') if self.rest().starts_with("#_") => {
                    self.at += 2;
                    self.deeper()?;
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

    /// A form that must be there.
    fn nested(&mut self) -> Result<Form<'a>, Unreadable> {
        self.skip()?;
        if self.peek().is_none() {
            return Err(self.fault("the text ends where a value should be"));
        }
        self.form()
    }

    fn form(&mut self) -> Result<Form<'a>, Unreadable> {
        self.deeper()?;
        let at = self.at;
        let what = match self.peek() {
            Some(b'[') => What::List(self.items(1, b']')?),
            Some(b'(') => What::List(self.items(1, b')')?),
            Some(b'{') => What::Map(self.pairs()?),
            Some(b'"') => What::Text(self.string()?),
            Some(b'\\') => What::Text(self.character()?),
            Some(b'^') => self.after_metadata(1)?,
            Some(b'#') => self.dispatched()?,
            _ => self.atom()?,
        };
        self.depth -= 1;
        Ok(Form { at, what })
    }

    /// What begins with `#`.
    fn dispatched(&mut self) -> Result<What<'a>, Unreadable> {
        let begin = self.at;
        match self.text.as_bytes().get(begin + 1) {
            Some(b'{') => Ok(What::Set(self.items(2, b'}')?)),
            Some(b'^') => self.after_metadata(2),
            Some(b'#') => {
                self.at += 2;
                self.token();
                match &self.text[begin..self.at] {
                    "##Inf" => Ok(What::Number("inf".into())),
                    "##-Inf" => Ok(What::Number("-inf".into())),
                    "##NaN" => Ok(What::Number("NaN".into())),
                    it => Err(Unreadable::at(
                        self.text,
                        begin,
                        format!("`{it}`: there are ##Inf, ##-Inf, ##NaN"),
                    )),
                }
            }
            Some(b':') => self.map_of_names(),
            Some(it) if it.is_ascii_alphabetic() || *it >= 0x80 => {
                self.at += 1;
                let tag = self.token();
                Ok(match self.nested()?.what {
                    What::List(items) if items.len() == 2 && tag.starts_with("jepsen.independent") => {
                        let mut items = items.into_iter();
                        let pair = items.next().zip(items.next()).expect("there are two");
                        What::Tuple(Box::new(pair))
                    }
                    what => what,
                })
            }
            _ => Err(self.fault("`#` begins a set #{1 2}, a tag like #inst, or what is left out, #_")),
        }
    }

    /// `^metadata form`: the form alone.
    fn after_metadata(&mut self, sign: usize) -> Result<What<'a>, Unreadable> {
        self.at += sign;
        self.nested()?;
        Ok(self.nested()?.what)
    }

    /// `#:name{:key value}`: a map whose keywords belong to a name.
    fn map_of_names(&mut self) -> Result<What<'a>, Unreadable> {
        self.at += 2;
        let name = self.token();
        self.skip()?;
        if self.peek() != Some(b'{') {
            return Err(self.fault("a map should follow a name like #:person"));
        }
        let mut pairs = self.pairs()?;
        for (key, _) in &mut pairs {
            if let What::Keyword(word) = &mut key.what {
                *word = match word.strip_prefix("_/") {
                    Some(bare) => bare.to_owned().into(),
                    None if word.contains('/') => continue,
                    None => format!("{name}/{word}").into(),
                };
            }
        }
        Ok(What::Map(pairs))
    }

    fn items(&mut self, opening: usize, closing: u8) -> Result<Vec<Form<'a>>, Unreadable> {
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
                    return Err(self.fault(format!("`{wrong}` where `{wanted}` should close")));
                }
                None => {
                    let problem = format!("never closed: `{}` is missing", char::from(closing));
                    return Err(Unreadable::at(self.text, begin, problem));
                }
                Some(_) => items.push(self.form()?),
            }
        }
    }

    fn pairs(&mut self) -> Result<Vec<(Form<'a>, Form<'a>)>, Unreadable> {
        let begin = self.at;
        let mut items = self.items(1, b'}')?.into_iter();
        let mut pairs = Vec::with_capacity(items.len() / 2);
        while let Some(key) = items.next() {
            let Some(value) = items.next() else {
                return Err(Unreadable::at(self.text, begin, "a map with a key that has no value"));
            };
            pairs.push((key, value));
        }
        Ok(pairs)
    }

    fn string(&mut self) -> Result<Cow<'a, str>, Unreadable> {
        let begin = self.at + 1;
        let never = || Unreadable::at(self.text, begin - 1, "a string that never ends");
        let body = &self.text[begin..];
        let end = body.find(['"', '\\']).ok_or_else(never)?;
        if body.as_bytes()[end] == b'"' {
            self.at = begin + end + 1;
            return Ok(Cow::Borrowed(&body[..end]));
        }
        let mut text = String::from(&body[..end]);
        let mut rest = &body[end..];
        loop {
            let plain = rest.find(['"', '\\']).ok_or_else(never)?;
            text.push_str(&rest[..plain]);
            if rest.as_bytes()[plain] == b'"' {
                self.at = self.text.len() - rest.len() + plain + 1;
                return Ok(Cow::Owned(text));
            }
            rest = &rest[plain + 1..];
            let (character, length) = escaped(rest).ok_or_else(|| {
                let allowed =
                    "in a string, \\ stands before t, r, n, b, f, \\, \", u and four digits, or up to three";
                Unreadable::at(self.text, self.text.len() - rest.len() - 1, allowed)
            })?;
            text.push(character);
            rest = &rest[length..];
        }
    }

    /// `\a`, `\newline`, `\u0041`, `\o101`
    fn character(&mut self) -> Result<Cow<'a, str>, Unreadable> {
        let begin = self.at + 1;
        let Some(first) = self.text[begin..].chars().next() else {
            return Err(self.fault("the text ends where a character should be"));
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
                let wrong = || Unreadable::at(self.text, begin - 1, format!("`\\{name}` is no character"));
                return Ok(character.ok_or_else(wrong)?.to_string().into());
            }
        };
        Ok(Cow::Borrowed(character))
    }

    /// Everything up to a space or bracket.
    fn token(&mut self) -> &'a str {
        let rest = self.rest();
        let ends = |c: char| c.is_whitespace() || ",[](){}\";\\^".contains(c);
        let token = &rest[..rest.find(ends).unwrap_or(rest.len())];
        self.at += token.len();
        token
    }

    fn atom(&mut self) -> Result<What<'a>, Unreadable> {
        let token = self.token();
        Ok(match token {
            "" => {
                let found = self.rest().chars().next().unwrap_or(' ');
                return Err(self.fault(format!("`{found}` where a value should be")));
            }
            "nil" => What::Nil,
            "true" => What::Bool(true),
            "false" => What::Bool(false),
            _ => match token.strip_prefix(':') {
                Some("") => {
                    self.at -= 1;
                    return Err(self.fault("`:` without a name (this may be JSON, which from_jsonl reads)"));
                }
                Some(word) => What::Keyword(word.into()),
                None => number(token).unwrap_or(What::Text(token.into())),
            },
        })
    }
}

/// What follows a backslash in a string, and its length.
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

/// `u0041`, or the two halves of a character beyond 16 bits.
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

/// A number as Clojure writes it; none if this is a symbol. Equal numbers become equal.
fn number(token: &str) -> Option<What<'static>> {
    let digits = token.strip_prefix(['-', '+']).unwrap_or(token);
    if !digits.starts_with(|it: char| it.is_ascii_digit()) {
        return None;
    }
    let negative = token.starts_with('-');
    let whole = |number: i128| match i64::try_from(if negative { -number } else { number }) {
        Ok(number) => What::Int(number),
        Err(_) => What::Number(if negative { -number } else { number }.to_string().into()),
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
        return Some(What::Number(format!("{sign}{bare}").into()));
    }
    if let Some((above, below)) = bare.split_once('/') {
        let (above, below) = (above.parse::<i128>().ok()?, below.parse::<i128>().ok().filter(|it| *it > 0)?);
        let common = common_divisor(above, below);
        let (above, below) = (above / common, below / common);
        let sign = if negative { "-" } else { "" };
        return Some(if below == 1 {
            whole(above)
        } else {
            What::Number(format!("{sign}{above}/{below}").into())
        });
    }
    if let Some((base, number)) = bare.split_once(['r', 'R']) {
        let base = base.parse().ok().filter(|it| (2..=36).contains(it))?;
        return i128::from_str_radix(number, base).ok().map(whole);
    }
    if digits.ends_with('M') {
        return None; // a decimal keeps all its digits: 1.50M is not 1.5M
    }
    token.parse::<f64>().ok().map(|it| What::Number(format!("{it:?}").into()))
}

fn common_divisor(a: i128, b: i128) -> i128 {
    if b == 0 { a.max(1) } else { common_divisor(b, a % b) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn one(text: &str) -> What<'_> {
        let mut forms = read(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(forms.len(), 1, "{text}");
        forms.remove(0).what
    }

    fn text(it: &str) -> What<'_> {
        What::Text(it.into())
    }

    fn digits(it: &str) -> What<'_> {
        What::Number(it.into())
    }

    #[test]
    fn every_atom_as_clojure_reads_it() {
        for (written, wanted) in [
            ("nil", What::Nil),
            ("false", What::Bool(false)),
            ("-17", What::Int(-17)),
            ("+3N", What::Int(3)),
            ("0x1F", What::Int(31)),
            ("017", What::Int(15)),
            ("2r101", What::Int(5)),
            ("4/2", What::Int(2)),
            ("-6/4", digits("-3/2")),
            ("123456789012345678901234567890N", digits("123456789012345678901234567890")),
            ("-9223372036854775808", What::Int(i64::MIN)),
            ("1.50", digits("1.5")),
            ("1e3", digits("1000.0")),
            ("1.50M", text("1.50M")),
            ("##-Inf", digits("-inf")),
            ("- ", text("-")),
            ("a/b", text("a/b")),
            (":append", What::Keyword("append".into())),
            (":jepsen/nemesis", What::Keyword("jepsen/nemesis".into())),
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
            ("#_ #_ 1 2 3", What::Int(3)),
        ] {
            assert_eq!(one(written), wanted, "{written}");
        }
    }

    #[test]
    fn everything_that_holds_others() {
        assert!(matches!(one("[1 2, (3) #{4} ##Inf 3]"), What::List(items) if items.len() == 6));
        assert!(matches!(one("#jepsen.independent.Tuple [1 2]"), What::Tuple(_)));
        assert!(matches!(one("#{1 2}"), What::Set(items) if items.len() == 2));
        assert!(matches!(one("{:a 1 #_ :ignored :b ; a comment\n 2}"), What::Map(pairs) if pairs.len() == 2));
        let What::Map(pairs) = one("#:op{:f 1 :_/g 2 :h/i 3}") else { panic!() };
        let names: Vec<_> = pairs.iter().filter_map(|(key, _)| key.what.word()).collect();
        assert_eq!(names, ["op/f", "g", "h/i"]);
    }

    #[test]
    fn faults_name_line_and_column() {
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
                Err(Unreadable::Syntax { line: l, column: c, .. }) => {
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
        fn nothing_makes_it_panic(text in r#"([\[\](){}#^:"\\_;/ ,0-9a-fnruxNM.+-]|##Inf|\\u|#_|é|\n){0,40}"#) {
            let _ = read(&text);
        }
    }
}
