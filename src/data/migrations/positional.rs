//! Reads format 1, which has no names: values are stored in the field order of the types of that
//! version.
//!
//! `format_1.txt` is the schema of those types. It is used to transcode a body to the current format, which
//! is then read as usual.
//!
//! ```text
//! root cluster @7                     a saved "cluster" has type 7
//! 7 struct World {now u64, ids [@8]}  types: u8 ... i128, f64, bool, char, str, bytes, unit, ?T, [T], (T U), map(K V)
//! 8 enum Id                           one variant per line, with its content: nothing, a type, <T U>, or fields
//! - Free
//! - Taken u32
//! ```
use std::sync::LazyLock;

use crate::{Error, Writer};

/// The maximum nesting depth of values.
const MAX_DEPTH: u32 = 400;

static TYPES: LazyLock<Types> = LazyLock::new(|| Types::parse(include_str!("format_1.txt")));

/// Transcodes a body of format 1 to the current format. `root` is the kind of object that was saved.
///
/// # Errors
/// Fails if the bytes are corrupt, or if format 1 has no such kind.
pub fn with_names(root: &str, body: &[u8]) -> Result<Vec<u8>, Error> {
    TYPES.rewrite(root, body)
}

#[derive(Debug)]
enum Type {
    Unit,
    Bool,
    /// An unsigned byte.
    Byte,
    /// A signed byte in two's complement.
    SignedByte,
    Unsigned,
    Signed,
    Single,
    Double,
    /// A string or a character.
    Text,
    Bytes,
    Option(Box<Type>),
    List(Box<Type>),
    Tuple(Vec<Type>),
    Map(Box<(Type, Type)>),
    Named(usize),
}

#[derive(Debug)]
enum Named {
    Struct(Content),
    Enum(Vec<(&'static str, Content)>),
}

#[derive(Debug)]
enum Content {
    Nothing,
    One(Type),
    Tuple(Vec<Type>),
    Fields(Vec<&'static str>, Vec<Type>),
}

/// The schema of format 1.
#[derive(Debug, Default)]
struct Types {
    roots: Vec<(&'static str, Type)>,
    named: Vec<Named>,
}

impl Types {
    fn parse(text: &'static str) -> Self {
        let mut types = Self::default();
        for line in text.lines() {
            let (first, rest) = line.split_once(' ').expect("a line has at least two words");
            if first == "-" {
                let (name, content) = rest.split_once(' ').unwrap_or((rest, ""));
                let Some(Named::Enum(variants)) = types.named.last_mut() else { panic!("no enum: {line}") };
                variants.push((name, Parser(content).content()));
                continue;
            }
            let (what, rest) = rest.split_once(' ').unwrap_or((rest, ""));
            match (first, what) {
                ("root", name) => types.roots.push((name, Parser(rest).ty())),
                (_, "enum") => types.named.push(Named::Enum(vec![])),
                _ => {
                    let (_name, content) = rest.split_once(' ').unwrap_or((rest, ""));
                    types.named.push(Named::Struct(Parser(content).content()));
                }
            }
        }
        types
    }

    fn rewrite(&self, root: &str, body: &[u8]) -> Result<Vec<u8>, Error> {
        let (_, ty) = self.roots.iter().find(|it| it.0 == root).ok_or_else(Error::damaged)?;
        let mut transcoder = Transcoder { types: self, rest: body, writer: Writer::default(), depth: 0 };
        transcoder.value(ty)?;
        if transcoder.rest.is_empty() { Ok(transcoder.writer.finish()) } else { Err(Error::damaged()) }
    }
}

/// Parses the type notation of `format_1.txt`. It may panic on errors, because that file is compiled in and a
/// test parses all of it.
struct Parser(&'static str);

impl Parser {
    fn eat(&mut self, token: &str) -> bool {
        self.0 = self.0.trim_start();
        self.0.strip_prefix(token).is_some_and(|rest| {
            self.0 = rest;
            true
        })
    }

    fn word(&mut self) -> &'static str {
        self.0 = self.0.trim_start();
        let end = self.0.find([' ', ',', ')', ']', '}', '>']).unwrap_or(self.0.len());
        let (word, rest) = self.0.split_at(end);
        self.0 = rest;
        word
    }

    fn until(&mut self, end: &str) -> Vec<Type> {
        let mut types = vec![];
        while !self.eat(end) {
            types.push(self.ty());
        }
        types
    }

    fn ty(&mut self) -> Type {
        if self.eat("?") {
            return Type::Option(Box::new(self.ty()));
        }
        if self.eat("[") {
            let item = self.ty();
            assert!(self.eat("]"), "a list has one type: {}", self.0);
            return Type::List(Box::new(item));
        }
        if self.eat("(") {
            return Type::Tuple(self.until(")"));
        }
        if self.eat("map(") {
            let entry = (self.ty(), self.ty());
            assert!(self.eat(")"), "a map has two types: {}", self.0);
            return Type::Map(Box::new(entry));
        }
        if self.eat("@") {
            return Type::Named(self.word().parse().expect("a type's number follows"));
        }
        match self.word() {
            "unit" => Type::Unit,
            "bool" => Type::Bool,
            "u8" => Type::Byte,
            "i8" => Type::SignedByte,
            "u16" | "u32" | "u64" | "u128" => Type::Unsigned,
            "i16" | "i32" | "i64" | "i128" => Type::Signed,
            "f32" => Type::Single,
            "f64" => Type::Double,
            "str" | "char" => Type::Text,
            "bytes" => Type::Bytes,
            other => panic!("no type: {other:?} before {:?}", self.0),
        }
    }

    fn content(&mut self) -> Content {
        if self.eat("<") {
            return Content::Tuple(self.until(">"));
        }
        if self.eat("{") {
            let (mut names, mut types) = (vec![], vec![]);
            while !self.eat("}") {
                names.push(self.word());
                types.push(self.ty());
                self.eat(",");
            }
            return Content::Fields(names, types);
        }
        if self.0.trim().is_empty() { Content::Nothing } else { Content::One(self.ty()) }
    }
}

struct Transcoder<'a> {
    types: &'a Types,
    rest: &'a [u8],
    writer: Writer<'static>,
    depth: u32,
}

impl Transcoder<'_> {
    fn byte(&mut self) -> Result<u8, Error> {
        let (byte, rest) = self.rest.split_first().ok_or_else(Error::damaged)?;
        self.rest = rest;
        Ok(*byte)
    }

    fn chunk<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let (chunk, rest) = self.rest.split_first_chunk().ok_or_else(Error::damaged)?;
        self.rest = rest;
        Ok(*chunk)
    }

    fn number(&mut self) -> Result<u128, Error> {
        let mut number = 0_u128;
        for shift in (0..128).step_by(7) {
            let byte = self.byte()?;
            number |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Error::damaged())
    }

    fn length(&mut self) -> Result<usize, Error> {
        usize::try_from(self.number()?).map_err(|_| Error::damaged())
    }

    fn bytes(&mut self) -> Result<&[u8], Error> {
        let length = self.length()?;
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or_else(Error::damaged)?;
        self.rest = rest;
        Ok(bytes)
    }

    fn value(&mut self, ty: &Type) -> Result<(), Error> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(Error::damaged());
        }
        match ty {
            Type::Unit => self.writer.null(),
            Type::Bool => {
                let it = self.byte()?;
                self.writer.truth(it != 0);
            }
            Type::Byte => {
                let it = self.byte()?;
                self.writer.whole(it.into());
            }
            Type::SignedByte => {
                let it = self.byte()?;
                self.writer.signed((it as i8).into());
            }
            Type::Unsigned => {
                let it = self.number()?;
                self.writer.whole(it);
            }
            Type::Signed => {
                let it = self.number()?;
                self.writer.signed((it >> 1) as i128 ^ -((it & 1) as i128));
            }
            Type::Single => {
                let it = f32::from_le_bytes(self.chunk()?);
                self.writer.float(it.into());
            }
            Type::Double => {
                let it = f64::from_le_bytes(self.chunk()?);
                self.writer.float(it);
            }
            Type::Text => {
                let text = std::str::from_utf8(self.bytes()?).map_err(|_| Error::damaged())?.to_owned();
                self.writer.text(&text);
            }
            Type::Bytes => {
                let bytes = self.bytes()?.to_vec();
                self.writer.bytes(&bytes);
            }
            _ => self.compound(ty)?,
        }
        self.depth -= 1;
        Ok(())
    }

    fn compound(&mut self, ty: &Type) -> Result<(), Error> {
        let types = self.types;
        match ty {
            Type::Option(inner) if self.byte()? == 0 => {
                let _ = inner;
                self.writer.null();
                Ok(())
            }
            Type::Option(inner) => {
                let start = self.writer.here();
                self.value(inner)?;
                self.writer.mark_some(start);
                Ok(())
            }
            Type::List(item) => {
                let length = self.length()?;
                self.writer.list(length);
                (0..length).try_for_each(|_| self.value(item))
            }
            Type::Tuple(items) => {
                self.writer.tuple(items.len());
                items.iter().try_for_each(|item| self.value(item))
            }
            Type::Map(entry) => {
                let length = self.length()?;
                self.writer.map(length);
                (0..length).try_for_each(|_| {
                    self.value(&entry.0)?;
                    self.value(&entry.1)
                })
            }
            Type::Named(number) => match &types.named[*number] {
                Named::Struct(content) => self.content(content),
                Named::Enum(variants) => {
                    let index = self.length()?;
                    let (name, content) = variants.get(index).ok_or_else(Error::damaged)?;
                    if matches!(content, Content::Nothing) {
                        return self.writer.bare_variant(name);
                    }
                    self.writer.variant(name)?;
                    self.content(content)
                }
            },
            _ => unreachable!("`value` handles all scalar types"),
        }
    }

    fn content(&mut self, content: &Content) -> Result<(), Error> {
        match content {
            Content::Nothing => {
                self.writer.null();
                Ok(())
            }
            Content::One(inner) => self.value(inner),
            Content::Tuple(items) => {
                self.writer.tuple(items.len());
                items.iter().try_for_each(|item| self.value(item))
            }
            Content::Fields(names, types) => {
                self.writer.fields(names)?;
                types.iter().try_for_each(|ty| self.value(ty))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schema_parses_and_has_no_dangling_references() {
        fn visit(ty: &Type, types: &Types) {
            match ty {
                Type::Named(number) => assert!(*number < types.named.len(), "{ty:?}"),
                Type::Option(it) | Type::List(it) => visit(it, types),
                Type::Tuple(all) => all.iter().for_each(|it| visit(it, types)),
                Type::Map(entry) => [&entry.0, &entry.1].into_iter().for_each(|it| visit(it, types)),
                _ => {}
            }
        }
        let contents = TYPES.named.iter().flat_map(|it| match it {
            Named::Struct(content) => vec![content],
            Named::Enum(variants) => variants.iter().map(|it| &it.1).collect(),
        });
        for content in contents {
            match content {
                Content::Nothing => {}
                Content::One(ty) => visit(ty, &TYPES),
                Content::Tuple(all) | Content::Fields(_, all) => all.iter().for_each(|it| visit(it, &TYPES)),
            }
        }
        assert!(TYPES.roots.len() == 6 && TYPES.named.len() > 250);
    }

    #[test]
    fn damaged_bodies_are_refused() {
        for root in ["cluster", "tree", "placement"] {
            for byte in 0..=255 {
                assert!(with_names(root, &[byte; 9]).is_err() || root == "placement");
            }
        }
    }
}
