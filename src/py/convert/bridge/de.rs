//! Reads Python objects as a [`Source`] for deserialization.
use std::borrow::Cow;

use distlab_data::source::{Expected, Item, Source};
use distlab_data::{Error, one_of};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyDict, PyFloat, PyList, PyMapping, PyString, PyTuple};

use super::error::{self, PathStep};
use super::names::{self, Names};
use super::{CONTENT, NODE_ID, PLAIN, VALUE};
use crate::content;
use crate::plain::{ALLOWED, MAX_DEPTH, Plain};
use crate::value::{self, Invalid};

type Object<'py> = Bound<'py, PyAny>;

/// A cursor over a Python object and its contents.
pub struct Values<'a, 'py> {
    names: Option<&'a Names>,
    /// The current value, which errors refer to.
    at: Object<'py>,
    /// The next value, if it does not come from an open container: the root, or the content of a variant or
    /// an option.
    first: Option<Object<'py>>,
    /// The next item, if it has already been computed.
    ready: Option<Item<'static>>,
    /// The stack of open containers, outermost first.
    open: Vec<Open<'py>>,
    /// The Python exception that interrupted reading, if any.
    raised: Option<PyErr>,
    /// Whether the current item selects the variant of the whole value.
    at_outer_variant: bool,
}

struct Open<'py> {
    value: Object<'py>,
    cursor: Cursor<'py>,
}

enum Cursor<'py> {
    Items { items: Object<'py>, next: usize },
    Entries { entries: Vec<(Object<'py>, Object<'py>)>, next: usize, at_key: bool, fields: bool },
    Variant(String),
}

impl<'a, 'py> Values<'a, 'py> {
    pub fn new(value: &Object<'py>, names: Option<&'a Names>) -> Self {
        let (at, first) = (value.clone(), Some(value.clone()));
        Self { names, at, first, ready: None, open: Vec::new(), raised: None, at_outer_variant: false }
    }

    /// Converts a deserialization error to an exception that names the path to the current value, starting
    /// with `root`.
    pub fn explain(self, problem: Error, root: &str) -> PyErr {
        if let Some(raised) = self.raised {
            return raised;
        }
        let path = self.open.iter().filter_map(|it| match &it.cursor {
            Cursor::Items { next, .. } => Some(PathStep::Item(next.saturating_sub(1))),
            Cursor::Variant(name) => Some(PathStep::Field(name.clone())),
            Cursor::Entries { entries, next, at_key, fields } => {
                let (key, _) = entries.get(next.saturating_sub(1)).or(entries.last())?; // an empty dict adds no step
                Some(match (at_key, fields) {
                    (true, _) => PathStep::Key(error::shown(key)),
                    (_, true) => PathStep::Field(key.to_string()),
                    (_, false) => PathStep::Entry(error::shown(key)),
                })
            }
        });
        let py = self.at.py();
        let error = error::Error::from_data(problem, path.collect(), &self.at).into_pyerr(py, root);
        error.value(py).setattr("_at_outer_variant", self.at_outer_variant).err().unwrap_or(error)
    }

    /// Moves the cursor to the next value.
    fn advance(&mut self) -> Result<(), Error> {
        self.at = match (self.first.take(), self.open.last_mut()) {
            (Some(first), _) => first,
            (_, Some(Open { cursor: Cursor::Items { items, next }, .. })) => {
                *next += 1;
                let item = items.get_item(*next - 1);
                item.map_err(|error| raised(&mut self.raised, error))?
            }
            (_, Some(Open { cursor: Cursor::Entries { entries, next, at_key, .. }, .. })) => {
                let (key, value) = &entries[next.saturating_sub(1)];
                if *at_key { key.clone() } else { value.clone() }
            }
            _ => return Err(Error::new("there is nothing more to read")),
        };
        Ok(())
    }

    fn raised(&mut self, error: PyErr) -> Error {
        raised(&mut self.raised, error)
    }

    /// Reads a Python or numpy integer that fits in the given type. Rejects `bool`.
    fn whole(&self, bits: u32, signed: bool) -> Result<Item<'static>, Error> {
        let it = &self.at;
        if it.is_instance_of::<PyBool>() || it.is_instance_of::<PyFloat>() {
            return Err(Error::wrong_type("an integer"));
        }
        let found = if let Ok(small) = it.extract::<i64>() {
            u64::try_from(small).map_or(Item::Negative(small), Item::Whole)
        } else if !it.hasattr("__index__").unwrap_or(false) {
            return Err(Error::wrong_type("an integer"));
        } else if let Ok(large) = it.extract::<u128>() {
            u64::try_from(large).map_or(Item::Large(large), Item::Whole)
        } else if let Ok(low) = it.extract::<i128>() {
            Item::Low(low)
        } else {
            return Err(Error::wrong_value(range(bits, signed)));
        };
        let fits = match found {
            Item::Whole(it) => bits > 64 || it <= u64::MAX >> (64 - bits + u32::from(signed)),
            Item::Negative(it) => signed && (bits > 64 || it >= i64::MIN >> (64 - bits)),
            Item::Large(it) => bits > 64 && (!signed || it <= i128::MAX as u128),
            _ => signed && bits > 64,
        };
        if fits { Ok(found) } else { Err(Error::wrong_value(range(bits, signed))) }
    }

    fn text(&self, allowed: &str) -> Result<String, Error> {
        let text = self.at.cast::<PyString>().map_err(|_| Error::wrong_type(allowed))?;
        let text = text.to_str().map_err(|_| Error::wrong_value("text without unpaired surrogates"))?;
        Ok(text.to_owned())
    }

    fn bytes(&self) -> Result<Item<'static>, Error> {
        let bytes = match self.at.cast::<PyBytes>() {
            Ok(bytes) => bytes.as_bytes().to_vec(),
            Err(_) => self.at.cast::<PyByteArray>().map_err(|_| Error::wrong_type("bytes"))?.to_vec(),
        };
        Ok(Item::Bytes(Cow::Owned(bytes)))
    }

    fn items(&mut self) -> Result<Item<'static>, Error> {
        let it = &self.at;
        let text_or_dict = it.is_instance_of::<PyString>() || it.is_instance_of::<PyDict>();
        let items = if it.is_instance_of::<PyList>() || it.is_instance_of::<PyTuple>() {
            it.clone()
        } else if let (Ok(items), false) = (it.try_iter(), text_or_dict) {
            let list = PyList::empty(it.py());
            for item in items {
                item.and_then(|item| list.append(item)).map_err(|error| raised(&mut self.raised, error))?;
            }
            list.into_any()
        } else {
            return Err(Error::wrong_type("a list"));
        };
        let length = items.len().map_err(|error| raised(&mut self.raised, error))?;
        self.open.push(Open { value: self.at.clone(), cursor: Cursor::Items { items, next: 0 } });
        Ok(Item::List(length))
    }

    fn dict(&mut self, allowed: impl FnOnce() -> String) -> Result<Bound<'py, PyDict>, Error> {
        if let Ok(dict) = self.at.cast::<PyDict>() {
            return Ok(dict.clone());
        }
        let dict = PyDict::new(self.at.py());
        match self.at.cast::<PyMapping>() {
            Ok(mapping) => {
                dict.update(mapping).map(|()| dict).map_err(|error| raised(&mut self.raised, error))
            }
            Err(_) => Err(Error::wrong_type(allowed())),
        }
    }

    /// Starts reading a dict. If `fields` is given, every key must be one of these field names.
    fn entries(
        &mut self,
        dict: &Bound<'py, PyDict>,
        fields: Option<&'static [&'static str]>,
    ) -> Result<Item<'static>, Error> {
        let entries: Vec<_> = dict.iter().collect();
        for (key, _) in fields.iter().flat_map(|_| &entries) {
            let known = key.cast::<PyString>().is_ok_and(|it| {
                it.to_str().is_ok_and(|it| fields.is_some_and(|fields| fields.contains(&it)))
            });
            if !known {
                self.at = key.clone();
                return Err(Error::wrong_value(one_of("only the fields ", fields.unwrap_or_default())));
            }
        }
        let count = entries.len();
        let cursor = Cursor::Entries { entries, next: 0, at_key: false, fields: fields.is_some() };
        self.open.push(Open { value: self.at.clone(), cursor });
        Ok(Item::Map(count))
    }

    fn variant(&mut self, name: &str, variants: &'static [&'static str]) -> Result<Item<'static>, Error> {
        if name == PLAIN {
            let plain = Plain::encode(&self.at, "value").map_err(|error| self.raised(error))?;
            self.ready = Some(Item::Bytes(Cow::Owned(plain.bytes().to_vec())));
            return Ok(Item::Variant(Cow::Borrowed(plain.kind()), true));
        }
        let allowed = || format!("one of {}, as a string or as a dict {{name: data}}", one_of("", variants));
        if self.at.is_instance_of::<PyString>() {
            return Ok(Item::Variant(Cow::Owned(self.text("a string")?), false));
        }
        let dict = self.dict(allowed)?;
        let (1, Some((key, content))) = (dict.len(), dict.iter().next()) else {
            return Err(Error::wrong_value(allowed()));
        };
        let whole = std::mem::replace(&mut self.at, key);
        let name = self.text("the name of a variant")?;
        if variants.contains(&name.as_str()) {
            self.at = whole;
        }
        self.first = Some(content);
        Ok(Item::Variant(Cow::Owned(name), true))
    }

    /// Converts the current object to a user value, and returns its serialized form.
    fn user_value(&mut self) -> Result<Item<'static>, Error> {
        match value::from_object(&self.at, 0) {
            Ok(value) => Ok(Item::Bytes(Cow::Owned(distlab_data::write(&value)?))),
            Err(Invalid::Type(part)) => {
                self.at = part;
                Err(Error::wrong_type(ALLOWED))
            }
            Err(Invalid::TooDeep) => {
                Err(Error::wrong_value(format!("a value that is nested at most {MAX_DEPTH} levels deep")))
            }
            Err(Invalid::Raised(error)) => Err(self.raised(error)),
        }
    }

    fn anything(&mut self) -> Result<Item<'static>, Error> {
        let it = self.at.clone();
        Ok(if it.is_none() {
            Item::Nothing
        } else if let Ok(it) = it.cast::<PyBool>() {
            Item::Truth(it.is_true())
        } else if it.is_instance_of::<PyString>() {
            Item::Text(Cow::Owned(self.text("text")?))
        } else if let Ok(it) = it.cast::<PyFloat>() {
            Item::Float(it.value())
        } else if it.is_instance_of::<PyBytes>() {
            return self.bytes();
        } else if it.is_instance_of::<PyList>() || it.is_instance_of::<PyTuple>() {
            return self.items();
        } else if let Ok(dict) = it.cast::<PyDict>() {
            return self.entries(dict, None);
        } else if let Ok(it) = it.extract::<i64>() {
            u64::try_from(it).map_or(Item::Negative(it), Item::Whole)
        } else if let Ok(it) = it.extract::<u64>() {
            Item::Whole(it)
        } else {
            Item::Foreign
        })
    }
}

fn raised(slot: &mut Option<PyErr>, error: PyErr) -> Error {
    let problem = Error::new(&error);
    *slot = Some(error);
    problem
}

/// Describes the range of an integer type, for error messages.
fn range(bits: u32, signed: bool) -> String {
    match (bits, signed) {
        (..=16, true) => {
            format!("an integer from {} to {}", -(1_i64 << (bits - 1)), (1_i64 << (bits - 1)) - 1)
        }
        (..=32, false) => format!("an integer from 0 to {}", (1_u64 << bits) - 1),
        (_, true) => format!("an integer within {bits} bits"),
        (_, false) => format!("an integer from 0, within {bits} bits"),
    }
}

impl Source<'static> for Values<'_, '_> {
    fn is_for_people(&self) -> bool {
        true
    }

    fn next(&mut self, wanted: Expected) -> Result<Item<'static>, Error> {
        self.at_outer_variant = self.open.is_empty() && matches!(wanted, Expected::Enum(..));
        if let Some(ready) = self.ready.take() {
            return Ok(ready);
        }
        self.advance()?;
        match wanted {
            Expected::Any => self.anything(),
            Expected::Truth => {
                self.at.extract().map(Item::Truth).map_err(|_| Error::wrong_type("True or False"))
            }
            Expected::Whole { bits, signed } => self.whole(bits, signed),
            Expected::Float => match self.at.extract() {
                Ok(it) if !self.at.is_instance_of::<PyBool>() => Ok(Item::Float(it)),
                _ => Err(Error::wrong_type("a number")),
            },
            Expected::Text => self.text("a string").map(|it| Item::Text(Cow::Owned(it))),
            Expected::Bytes => self.bytes(),
            Expected::Nothing if self.at.is_none() => Ok(Item::Nothing),
            Expected::Nothing => Err(Error::wrong_type("None")),
            Expected::List | Expected::Tuple(_) => self.items(),
            Expected::Map => {
                let dict = self.dict(|| "a dict".into())?;
                self.entries(&dict, None)
            }
            // A struct may also be a tuple, because a dict cannot be a dict key.
            Expected::Struct(_) if self.at.is_instance_of::<PyTuple>() => self.items(),
            Expected::Struct(fields) => {
                let dict = self.dict(|| format!("a dict with {}", one_of("the fields ", fields)))?;
                self.entries(&dict, Some(fields))
            }
            Expected::Enum(name, variants) => self.variant(name, variants),
        }
    }

    fn is_there(&mut self) -> Result<bool, Error> {
        self.advance()?;
        if self.at.is_none() {
            return Ok(false);
        }
        self.first = Some(self.at.clone());
        Ok(true)
    }

    fn wrapped(&mut self, name: &'static str) -> Result<(), Error> {
        if let (Some(names), NODE_ID) = (self.names, name) {
            self.advance()?;
            if !names::is_name_or_index(&self.at) {
                return Err(Error::wrong_type(names::ALLOWED));
            }
            let id = names.find(&self.at).map_err(|error| self.raised(error))?;
            self.ready = Some(Item::Whole(id.0.into()));
        }
        if name == VALUE {
            self.advance()?;
            if value::is_basic(&self.at) {
                self.first = Some(self.at.clone());
            } else {
                self.ready = Some(self.user_value()?);
            }
        }
        if name == CONTENT {
            self.advance()?;
            let number = content::store(&self.at).map_err(|error| self.raised(error))?;
            self.ready = Some(Item::Whole(number));
        }
        Ok(())
    }

    fn key(&mut self) -> Result<(), Error> {
        if let Some(Open { cursor: Cursor::Entries { next, at_key, .. }, .. }) = self.open.last_mut() {
            *next += 1;
            *at_key = true;
        }
        Ok(())
    }

    fn value(&mut self) {
        if let Some(Open { cursor: Cursor::Entries { at_key, .. }, .. }) = self.open.last_mut() {
            *at_key = false;
        }
    }

    fn end(&mut self, _: bool) {
        if let Some(open) = self.open.pop() {
            self.at = open.value;
        }
    }

    fn enter(&mut self, name: &str, holds: bool) -> Result<(), Error> {
        if !holds {
            return Err(Error::wrong_type(format_args!("{{'{name}': ...}}, with the variant's data")));
        }
        let cursor = Cursor::Variant(name.to_owned());
        self.open.push(Open { value: self.at.clone(), cursor });
        Ok(())
    }

    fn leave(&mut self) {
        self.end(false);
    }

    fn pass_over(&mut self, name: &str, _: bool) -> Result<(), Error> {
        match self.first.take() {
            Some(content) if !content.is_none() => {
                self.enter(name, true)?;
                self.at = content;
                Err(Error::wrong_type(format_args!("no data: just '{name}'")))
            }
            _ => Ok(()),
        }
    }

    fn skip(&mut self) -> Result<(), Error> {
        self.advance()
    }
}
