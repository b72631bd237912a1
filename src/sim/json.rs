//! Data of any form, as a tree that can be changed: messages become one and come back.
//!
//! Both ways lead through the form of everything saved, whose code is there for each type anyhow.
use std::borrow::Cow;
use std::fmt;

use distlab_data::source::{Given, Source, Wanted};
use distlab_data::{Deserialize, Serialize};
use distlab_data::{Desk, Error, Parts, Token, Tokens, take};
use serde::{Deserializer, Serializer, de::DeserializeOwned};
use serde_json::{Map, Value};

/// Data of any form.
#[derive(Clone, Debug, PartialEq)]
pub struct Json(pub Value);

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// For people as it is; otherwise as text, since not every format has data of any form.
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

/// A value as a tree.
pub(super) fn write<T: Serialize>(value: &T) -> Result<Value, Error> {
    tree(&mut Desk::default().show(value, &Parts::Whole, &[])?)
}

/// The value of a tree.
pub(super) fn read<T: DeserializeOwned>(tree: &Value) -> Result<T, Error> {
    take(&mut Tree { next: Some(At::Value(tree)), open: Vec::new() })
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
            return Err(Error::new("a part that is not written down"));
        }
    })
}

/// A place in a tree.
#[derive(Clone, Copy)]
enum At<'a> {
    Value(&'a Value),
    /// Keys are text, whatever they stand for.
    Key(&'a str),
}

/// What is being read of a tree.
struct Tree<'a> {
    /// A value outside of what is open: the outermost one, what a variant holds, what is optional.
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

    fn items(&mut self, items: &'a [Value]) -> Given<'a> {
        self.open.push(Open::Items(items.iter()));
        Given::List(items.len())
    }

    fn entries(&mut self, entries: &'a Map<String, Value>) -> Given<'a> {
        self.open.push(Open::Entries { rest: entries.iter(), key: "", value: &Value::Null, at_key: false });
        Given::Map(entries.len())
    }

    fn variant(&mut self, value: &'a Value) -> Result<Given<'a>, Error> {
        match value {
            Value::String(name) => Ok(Given::Variant(Cow::Borrowed(name), false)),
            Value::Object(fields) if fields.len() == 1 => {
                let (name, content) = fields.iter().next().ok_or_else(|| Error::new("no variant"))?;
                self.next = Some(At::Value(content));
                Ok(Given::Variant(Cow::Borrowed(name), true))
            }
            _ => Err(Error::wrong_type("a variant")),
        }
    }
}

/// What a number is, or none.
fn number(it: &serde_json::Number) -> Given<'static> {
    if let Some(it) = it.as_u64() {
        Given::Whole(it)
    } else if let Some(it) = it.as_i64() {
        Given::Negative(it)
    } else {
        Given::Float(it.as_f64().unwrap_or(f64::NAN))
    }
}

/// What a key stands for.
fn key(text: &str, wanted: Wanted) -> Result<Given<'_>, Error> {
    Ok(match wanted {
        Wanted::Whole { .. } => match (text.parse(), text.parse()) {
            (Ok(it), _) => Given::Whole(it),
            (_, Ok(it)) => Given::Negative(it),
            _ => return Err(Error::wrong_type("a whole number")),
        },
        Wanted::Truth => Given::Truth(text.parse().map_err(|_| Error::wrong_type("true or false"))?),
        Wanted::Enum(..) => Given::Variant(Cow::Borrowed(text), false),
        _ => Given::Text(Cow::Borrowed(text)),
    })
}

impl<'a> Source<'a> for Tree<'a> {
    fn is_for_people(&self) -> bool {
        true
    }

    fn next(&mut self, wanted: Wanted) -> Result<Given<'a>, Error> {
        let value = match self.advance()? {
            At::Key(text) => return key(text, wanted),
            At::Value(value) => value,
        };
        Ok(match (wanted, value) {
            (Wanted::Enum(..), value) => self.variant(value)?,
            (Wanted::Any | Wanted::Nothing, Value::Null) => Given::Nothing,
            (Wanted::Any | Wanted::Truth, Value::Bool(it)) => Given::Truth(*it),
            (Wanted::Float, Value::Number(it)) => Given::Float(it.as_f64().unwrap_or(f64::NAN)),
            (Wanted::Any, Value::Number(it)) => number(it),
            (Wanted::Whole { .. }, Value::Number(it)) if !it.is_f64() => number(it),
            (Wanted::Any | Wanted::Text, Value::String(it)) => Given::Text(Cow::Borrowed(it)),
            (
                Wanted::Any | Wanted::List | Wanted::Tuple(_) | Wanted::Bytes | Wanted::Struct(_),
                Value::Array(it),
            ) => self.items(it),
            (Wanted::Any | Wanted::Map | Wanted::Struct(_), Value::Object(it)) => self.entries(it),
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

fn allowed(wanted: Wanted) -> &'static str {
    match wanted {
        Wanted::Truth => "true or false",
        Wanted::Whole { .. } => "a whole number",
        Wanted::Float => "a number",
        Wanted::Text => "text",
        Wanted::Nothing => "nothing",
        Wanted::Map | Wanted::Struct(_) => "names with values",
        Wanted::Enum(..) => "a variant",
        Wanted::Any | Wanted::Bytes | Wanted::List | Wanted::Tuple(_) => "a list",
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
        fn trees_are_those_of_json_and_lead_back(value in values()) {
            let tree = write(&value).unwrap();
            prop_assert_eq!(&tree, &serde_json::to_value(&value).unwrap());
            prop_assert_eq!(read::<Any>(&tree).unwrap(), value);
        }
    }

    #[test]
    fn what_does_not_fit_is_refused() {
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
