//! Converts messages to and from a mutable JSON tree, so that Byzantine faults can change single fields.
//!
//! Both directions go through the format of saved files, whose code is already compiled for every type.
use std::borrow::Cow;
use std::fmt;

use distlab_data::source::{Expected, Item, Source};
use distlab_data::{Deserialize, Serialize};
use distlab_data::{Error, Scratch, Selection, Token, Tokens, read_from};
use serde::{Deserializer, Serializer, de::DeserializeOwned};
use serde_json::{Map, Value};

/// An arbitrary JSON value.
#[derive(Clone, Debug, PartialEq)]
pub struct Json(pub Value);

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Serializes as itself in human-readable formats, and as JSON text in others, which may not support
/// dynamically typed values.
impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            self.0.serialize(serializer)
        } else {
            serializer.serialize_str(&self.0.to_string())
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Value::deserialize(deserializer).map(Self);
        }
        let text = String::deserialize(deserializer)?;
        serde_json::from_str(&text).map(Self).map_err(serde::de::Error::custom)
    }
}

/// Converts `value` to a JSON tree.
pub(crate) fn write<T: Serialize>(value: &T) -> Result<Value, Error> {
    tree(&mut Scratch::default().show(value, &Selection::Whole, &[])?)
}

/// Converts a JSON tree to a value of type `T`.
pub(crate) fn read<T: DeserializeOwned>(tree: &Value) -> Result<T, Error> {
    read_from(&mut Tree { next: Some(At::Value(tree)), open: Vec::new() })
}

fn tree(tokens: &mut Tokens<'_, '_>) -> Result<Value, Error> {
    let names = tokens.names;
    let name = |number: usize| names.names[number].to_owned();
    Ok(match tokens.token()? {
        Token::Null => Value::Null,
        Token::Bool(it) => it.into(),
        Token::Whole(it) => it.into(),
        Token::Negative(it) => it.into(),
        Token::Float(it) => it.into(),
        Token::Text(it) => it.into(),
        Token::Bytes(it) => it.into(),
        Token::List(length) | Token::Tuple(length) => {
            (0..length).map(|_| tree(tokens)).collect::<Result<Vec<_>, _>>()?.into()
        }
        Token::Map(length) => {
            let mut entries = Map::new();
            for _ in 0..length {
                let key = match tree(tokens)? {
                    Value::String(text) => text,
                    other => other.to_string(),
                };
                entries.insert(key, tree(tokens)?);
            }
            entries.into()
        }
        Token::Struct(_, shape) => {
            let mut fields = Map::new();
            for field in &shape.fields {
                fields.insert((*field).to_owned(), tree(tokens)?);
            }
            fields.into()
        }
        Token::Variant(number) => Map::from_iter([(name(number), tree(tokens)?)]).into(),
        Token::BareVariant(number) => name(number).into(),
        Token::Some => tree(tokens)?,
        Token::Large(_) | Token::Low(_) => return Err(Error::new("a number beyond 64 bits")),
        Token::Marked(_) | Token::Absent | Token::Shared(_) | Token::Again(_) => {
            return Err(Error::new("a part that was not serialized"));
        }
    })
}

/// A node of the tree.
#[derive(Clone, Copy)]
enum At<'a> {
    Value(&'a Value),
    /// An object key. Keys are always strings, whatever type they encode.
    Key(&'a str),
}

/// The state of reading a tree.
struct Tree<'a> {
    /// The next value, if it does not come from an open array or object: the root, or the content of a
    /// variant or an option.
    next: Option<At<'a>>,
    open: Vec<Open<'a>>,
}

enum Open<'a> {
    Items(std::slice::Iter<'a, Value>),
    Entries { rest: serde_json::map::Iter<'a>, key: &'a str, value: &'a Value, at_key: bool },
}

impl<'a> Tree<'a> {
    fn advance(&mut self) -> Result<At<'a>, Error> {
        let inside = match self.open.last_mut() {
            _ if self.next.is_some() => self.next.take(),
            Some(Open::Items(items)) => items.next().map(At::Value),
            Some(Open::Entries { key, at_key: true, .. }) => Some(At::Key(key)),
            Some(Open::Entries { value, .. }) => Some(At::Value(value)),
            None => None,
        };
        inside.ok_or_else(|| Error::new("there is nothing more to read"))
    }

    fn items(&mut self, items: &'a [Value]) -> Item<'a> {
        self.open.push(Open::Items(items.iter()));
        Item::List(items.len())
    }

    fn entries(&mut self, entries: &'a Map<String, Value>) -> Item<'a> {
        self.open.push(Open::Entries { rest: entries.iter(), key: "", value: &Value::Null, at_key: false });
        Item::Map(entries.len())
    }

    fn variant(&mut self, value: &'a Value) -> Result<Item<'a>, Error> {
        match value {
            Value::String(name) => Ok(Item::Variant(Cow::Borrowed(name), false)),
            Value::Object(fields) if fields.len() == 1 => {
                let (name, content) = fields.iter().next().ok_or_else(|| Error::new("no variant"))?;
                self.next = Some(At::Value(content));
                Ok(Item::Variant(Cow::Borrowed(name), true))
            }
            _ => Err(Error::wrong_type("a variant")),
        }
    }
}

/// Converts a JSON number to an unsigned, negative or floating-point value.
fn number(it: &serde_json::Number) -> Item<'static> {
    if let Some(it) = it.as_u64() {
        Item::Whole(it)
    } else if let Some(it) = it.as_i64() {
        Item::Negative(it)
    } else {
        Item::Float(it.as_f64().unwrap_or(f64::NAN))
    }
}

/// Parses an object key as the expected type.
fn key(text: &str, wanted: Expected) -> Result<Item<'_>, Error> {
    Ok(match wanted {
        Expected::Whole { .. } => match (text.parse(), text.parse()) {
            (Ok(it), _) => Item::Whole(it),
            (_, Ok(it)) => Item::Negative(it),
            _ => return Err(Error::wrong_type("an integer")),
        },
        Expected::Truth => Item::Truth(text.parse().map_err(|_| Error::wrong_type("true or false"))?),
        Expected::Enum(..) => Item::Variant(Cow::Borrowed(text), false),
        _ => Item::Text(Cow::Borrowed(text)),
    })
}

impl<'a> Source<'a> for Tree<'a> {
    fn is_for_people(&self) -> bool {
        true
    }

    fn next(&mut self, wanted: Expected) -> Result<Item<'a>, Error> {
        let value = match self.advance()? {
            At::Key(text) => return key(text, wanted),
            At::Value(value) => value,
        };
        Ok(match (wanted, value) {
            (Expected::Enum(..), value) => self.variant(value)?,
            (Expected::Any | Expected::Nothing, Value::Null) => Item::Nothing,
            (Expected::Any | Expected::Truth, Value::Bool(it)) => Item::Truth(*it),
            (Expected::Float, Value::Number(it)) => Item::Float(it.as_f64().unwrap_or(f64::NAN)),
            (Expected::Any, Value::Number(it)) => number(it),
            (Expected::Whole { .. }, Value::Number(it)) if !it.is_f64() => number(it),
            (Expected::Any | Expected::Text, Value::String(it)) => Item::Text(Cow::Borrowed(it)),
            (
                Expected::Any | Expected::List | Expected::Tuple(_) | Expected::Bytes | Expected::Struct(_),
                Value::Array(it),
            ) => self.items(it),
            (Expected::Any | Expected::Map | Expected::Struct(_), Value::Object(it)) => self.entries(it),
            (wanted, _) => return Err(Error::wrong_type(allowed(wanted))),
        })
    }

    fn is_there(&mut self) -> Result<bool, Error> {
        let at = self.advance()?;
        let there = !matches!(at, At::Value(Value::Null));
        if there {
            self.next = Some(at);
        }
        Ok(there)
    }

    fn key(&mut self) -> Result<(), Error> {
        if let Some(Open::Entries { rest, key, value, at_key }) = self.open.last_mut() {
            let (next, content) = rest.next().ok_or_else(|| Error::new("there is no further key"))?;
            (*key, *value, *at_key) = (next, content, true);
        }
        Ok(())
    }

    fn value(&mut self) {
        if let Some(Open::Entries { at_key, .. }) = self.open.last_mut() {
            *at_key = false;
        }
    }

    fn end(&mut self, _: bool) {
        self.open.pop();
    }

    fn pass_over(&mut self, name: &str, holds: bool) -> Result<(), Error> {
        match self.next.take() {
            Some(At::Value(content)) if holds && !content.is_null() => {
                Err(Error::wrong_type(format_args!("just '{name}'")))
            }
            _ => Ok(()),
        }
    }

    fn skip(&mut self) -> Result<(), Error> {
        self.advance().map(|_| ())
    }
}

fn allowed(wanted: Expected) -> &'static str {
    match wanted {
        Expected::Truth => "true or false",
        Expected::Whole { .. } => "an integer",
        Expected::Float => "a number",
        Expected::Text => "text",
        Expected::Nothing => "nothing",
        Expected::Map | Expected::Struct(_) => "names with values",
        Expected::Enum(..) => "a variant",
        Expected::Any | Expected::Bytes | Expected::List | Expected::Tuple(_) => "a list",
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Any {
        Bare,
        One(Option<Box<Any>>),
        Two(i64, String),
        Fields { of: Vec<u8>, by: BTreeMap<i16, (bool, f64)>, unit: (), more: Option<Option<u8>> },
        Keys(BTreeMap<Key, char>),
    }

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    enum Key {
        Left,
        Right,
    }

    fn values() -> impl Strategy<Value = Any> {
        let by = prop::collection::btree_map(any::<i16>(), (any::<bool>(), -1e9..1e9), 0..4);
        let fields = (any::<Vec<u8>>(), by, any::<Option<u8>>());
        let leaf = prop_oneof![
            Just(Any::Bare),
            Just(Any::One(None)),
            (any::<i64>(), ".*").prop_map(|(it, text)| Any::Two(it, text)),
            fields.prop_map(|(of, by, more)| Any::Fields { of, by, unit: (), more: more.map(Some) }),
            any::<char>().prop_map(|it| Any::Keys([(Key::Left, it), (Key::Right, 'x')].into())),
        ];
        leaf.prop_recursive(4, 8, 1, |inner| inner.prop_map(|it| Any::One(Some(Box::new(it)))))
    }

    proptest! {
        #[test]
        fn trees_match_serde_json_and_round_trip(value in values()) {
            let tree = write(&value).unwrap();
            prop_assert_eq!(&tree, &serde_json::to_value(&value).unwrap());
            prop_assert_eq!(read::<Any>(&tree).unwrap(), value);
        }
    }

    #[test]
    fn values_of_the_wrong_shape_are_rejected() {
        for text in [
            "3",
            "\"none\"",
            "{\"two\": [1]}",
            "{\"two\": [1, 2]}",
            "{\"bare\": 1}",
            "{\"two\": [1.5, \"\"]}",
        ] {
            assert!(read::<Any>(&serde_json::from_str(text).unwrap()).is_err(), "{text}");
        }
        assert!(read::<u8>(&256.into()).is_err() && read::<u8>(&(-1).into()).is_err());
        assert!(write(&u128::MAX).is_err());
    }
}
