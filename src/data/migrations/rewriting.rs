//! Rewrites the values in a body whose form the current types cannot read, wherever they occur.
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use crate::names::{NameTable, Shape};
use crate::token::{
    BARE_VARIANT, FALSE, LIST, MAX_NAMES, MAX_SHAPES, NEGATIVE, NULL, NUMBER, SHAPE, TEXT, TRUE, VARIANT,
    put_large_number, put_number,
};
use crate::writer::numbered;
use crate::{Error, Token, Tokens};

/// The number of levels of a selected value that are decoded.
const MAX_DEPTH: u32 = 8;

/// A decoded value. An option is `Null` or its content, and a tuple is a list.
#[derive(Debug, PartialEq)]
#[allow(missing_docs)]
pub enum Tree<'a> {
    Null,
    Bool(bool),
    Int(i128),
    Text(&'a str),
    List(Vec<Self>),
    Struct(Vec<(&'a str, Self)>),
    Variant(&'a str, Box<Self>),
    UnitVariant(&'a str),
    /// Any other value, as it is stored. Shared values are numbered by their order, so one must not move or vanish.
    Encoded(&'a [u8]),
}

/// The values that [`rewrite`] decodes. It does not search within them.
#[derive(Debug)]
pub struct Selected {
    /// The variants with one of these names.
    pub variants: &'static [&'static str],
    /// The structs that have all the fields of one of these lists.
    pub structs: &'static [&'static [&'static str]],
}

/// Returns a copy of a body in which each selected value is replaced by the result of `change`.
///
/// # Errors
/// Fails if the body is corrupt.
pub fn rewrite(body: &[u8], selected: &Selected, change: fn(Tree<'_>) -> Tree<'_>) -> Result<Vec<u8>, Error> {
    let (table, values) = NameTable::read(body)?;
    let is_selected = |shape: &Shape<'_>| {
        selected.structs.iter().any(|fields| fields.iter().all(|field| shape.fields.contains(field)))
    };
    let shapes: Vec<bool> = table.shapes.iter().map(is_selected).collect();
    let mut tokens = Tokens::new(values, &table);
    let mut output = Output {
        names: table.names.iter().copied().collect(),
        shapes: table.shapes.iter().map(|shape| shape.fields.clone()).collect(),
        bytes: Vec::with_capacity(body.len()),
    };
    while !tokens.is_at_end() {
        let start = tokens.rest();
        let token = tokens.token()?;
        let is_selected = match token {
            Token::Variant(number) => selected.variants.contains(&table.names[number]),
            Token::Struct(number, _) => shapes[number],
            _ => false,
        };
        if is_selected {
            tokens.resume((start, 0));
            output.write(&change(read(&mut tokens, MAX_DEPTH)?));
        } else {
            output.bytes.extend_from_slice(consumed(start, &tokens));
        }
    }
    output.finish()
}

/// Returns the bytes that `tokens` has consumed since it was at `start`.
fn consumed<'a>(start: &'a [u8], tokens: &Tokens<'_, '_>) -> &'a [u8] {
    &start[..start.len() - tokens.rest().len()]
}

fn read<'a>(tokens: &mut Tokens<'a, '_>, depth: u32) -> Result<Tree<'a>, Error> {
    let (start, names) = (tokens.rest(), &tokens.names.names);
    Ok(match tokens.token()? {
        Token::Null => Tree::Null,
        Token::Bool(flag) => Tree::Bool(flag),
        Token::Whole(number) => Tree::Int(number.into()),
        Token::Text(text) => Tree::Text(text),
        Token::BareVariant(number) => Tree::UnitVariant(names[number]),
        Token::Variant(number) if depth > 0 => Tree::Variant(names[number], read(tokens, depth - 1)?.into()),
        Token::List(length) | Token::Tuple(length) if depth > 0 => {
            Tree::List((0..length).map(|_| read(tokens, depth - 1)).collect::<Result<_, _>>()?)
        }
        Token::Struct(_, shape) if depth > 0 => {
            let fields = shape.fields.iter().map(|name| Ok((*name, read(tokens, depth - 1)?)));
            Tree::Struct(fields.collect::<Result<_, Error>>()?)
        }
        _ => {
            tokens.resume((start, 0));
            tokens.skip()?;
            Tree::Encoded(consumed(start, tokens))
        }
    })
}

/// The new body. Its table begins with the old one, so copied tokens keep their meaning.
struct Output<'a> {
    names: IndexSet<&'a str, FxBuildHasher>,
    shapes: IndexSet<Vec<&'a str>, FxBuildHasher>,
    bytes: Vec<u8>,
}

impl<'a> Output<'a> {
    fn write(&mut self, tree: &Tree<'a>) {
        match tree {
            Tree::Null => self.bytes.push(NULL),
            Tree::Bool(flag) => self.bytes.push(if *flag { TRUE } else { FALSE }),
            Tree::Int(number) => {
                let (token, magnitude) = if *number < 0 { (NEGATIVE, !number) } else { (NUMBER, *number) };
                self.bytes.push(token);
                put_large_number(&mut self.bytes, magnitude.unsigned_abs());
            }
            Tree::Text(text) => {
                self.begin(TEXT, text.len());
                self.bytes.extend_from_slice(text.as_bytes());
            }
            Tree::List(items) => {
                self.begin(LIST, items.len());
                items.iter().for_each(|item| self.write(item));
            }
            Tree::Struct(fields) => {
                let (number, _) = self.shapes.insert_full(fields.iter().map(|(name, _)| *name).collect());
                self.bytes.extend(numbered(SHAPE, number as u16));
                fields.iter().for_each(|(_, value)| self.write(value));
            }
            Tree::Variant(name, content) => {
                self.put_name(VARIANT, name);
                self.write(content);
            }
            Tree::UnitVariant(name) => self.put_name(BARE_VARIANT, name),
            Tree::Encoded(bytes) => self.bytes.extend_from_slice(bytes),
        }
    }

    fn begin(&mut self, token: u8, length: usize) {
        self.bytes.push(token);
        put_number(&mut self.bytes, length as u64);
    }

    fn put_name(&mut self, token: u8, name: &'a str) {
        self.bytes.extend(numbered(token, self.names.insert_full(name).0 as u16));
    }

    fn finish(mut self) -> Result<Vec<u8>, Error> {
        if self.names.len() > MAX_NAMES || self.shapes.len() > MAX_SHAPES {
            return Err(Error::damaged());
        }
        let shapes = self.shapes.into_iter().map(|fields| Shape { fields }).collect();
        let mut table = Vec::new();
        NameTable { names: self.names.into_iter().collect(), shapes }.write(&mut table);
        self.bytes.splice(..0, table);
        Ok(self.bytes)
    }
}
