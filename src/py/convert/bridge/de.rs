//! Out of Python: objects as a source of data.
use std::borrow::Cow;

use distlab_data::source::{Given, Source, Wanted};
use distlab_data::{Error, one_of};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyDict, PyFloat, PyList, PyMapping, PyString, PyTuple};

use super::error::{self, Place};
use super::names::{self, Names};
use super::{CONTENT, NODE_ID, PLAIN};
use crate::content;
use crate::plain::Plain;

type Object<'py> = Bound<'py, PyAny>;

/// A Python value and what lies inside of it, in the order in which it is asked for.
pub struct Values<'a, 'py> {
    names: Option<&'a Names>,
    /// The value that was asked for last.
    at: Object<'py>,
    /// A value that stands outside of the containers: the outermost one, and what a variant holds.
    first: Option<Object<'py>>,
    /// What was found out about the next value already.
    ready: Option<Given<'static>>,
    /// The containers around it, from the outside in.
    open: Vec<Open<'py>>,
    /// What Python raised in between.
    raised: Option<PyErr>,
}

struct Open<'py> {
    value: Object<'py>,
    parts: Parts<'py>,
}

enum Parts<'py> {
    Items { items: Object<'py>, next: usize },
    Entries { entries: Vec<(Object<'py>, Object<'py>)>, next: usize, at_key: bool, fields: bool },
    Variant(String),
}

impl<'a, 'py> Values<'a, 'py> {
    pub fn new(value: &Object<'py>, names: Option<&'a Names>) -> Self {
        let (at, first) = (value.clone(), Some(value.clone()));
        Self { names, at, first, ready: None, open: Vec::new(), raised: None }
    }

    /// What went wrong, as Python is told. `root` is what the outermost value is called.
    pub fn explain(self, problem: Error, root: &str) -> PyErr {
        if let Some(raised) = self.raised {
            return raised;
        }
        let places = self.open.iter().filter_map(|it| match &it.parts {
            Parts::Items { next, .. } => Some(Place::Item(next.saturating_sub(1))),
            Parts::Variant(name) => Some(Place::Field(name.clone())),
            Parts::Entries { entries, next, at_key, fields } => {
                let (key, _) = entries.get(next.saturating_sub(1)).or(entries.last())?; // none of an empty dict
                Some(match (at_key, fields) {
                    (true, _) => Place::Key(error::shown(key)),
                    (_, true) => Place::Field(key.to_string()),
                    (_, false) => Place::Entry(error::shown(key)),
                })
            }
        });
        error::Error::from_data(problem, places.collect(), &self.at).into_pyerr(self.at.py(), root)
    }

    /// The next value; errors are about it from now on.
    fn advance(&mut self) -> Result<(), Error> {
        self.at = match (self.first.take(), self.open.last_mut()) {
            (Some(first), _) => first,
            (_, Some(Open { parts: Parts::Items { items, next }, .. })) => {
                *next += 1;
                let item = items.get_item(*next - 1);
                item.map_err(|error| raised(&mut self.raised, error))?
            }
            (_, Some(Open { parts: Parts::Entries { entries, next, at_key, .. }, .. })) => {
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

    /// A whole number, of Python or numpy; a bool is none.
    fn whole(&self, bits: u32, signed: bool) -> Result<Given<'static>, Error> {
        let it = &self.at;
        if it.is_instance_of::<PyBool>() || it.is_instance_of::<PyFloat>() {
            return Err(Error::wrong_type("a whole number"));
        }
        let found = if let Ok(small) = it.extract::<i64>() {
            u64::try_from(small).map_or(Given::Negative(small), Given::Whole)
        } else if !it.hasattr("__index__").unwrap_or(false) {
            return Err(Error::wrong_type("a whole number"));
        } else if let Ok(large) = it.extract::<u128>() {
            u64::try_from(large).map_or(Given::Large(large), Given::Whole)
        } else if let Ok(low) = it.extract::<i128>() {
            Given::Low(low)
        } else {
            return Err(Error::wrong_value(range(bits, signed)));
        };
        let fits = match found {
            Given::Whole(it) => bits > 64 || it <= u64::MAX >> (64 - bits + u32::from(signed)),
            Given::Negative(it) => signed && (bits > 64 || it >= i64::MIN >> (64 - bits)),
            Given::Large(it) => bits > 64 && (!signed || it <= i128::MAX as u128),
            _ => signed && bits > 64,
        };
        if fits { Ok(found) } else { Err(Error::wrong_value(range(bits, signed))) }
    }

    fn text(&self, allowed: &str) -> Result<String, Error> {
        let text = self.at.cast::<PyString>().map_err(|_| Error::wrong_type(allowed))?;
        let text = text.to_str().map_err(|_| Error::wrong_value("text without halves of surrogate pairs"))?;
        Ok(text.to_owned())
    }

    fn bytes(&self) -> Result<Given<'static>, Error> {
        let bytes = match self.at.cast::<PyBytes>() {
            Ok(bytes) => bytes.as_bytes().to_vec(),
            Err(_) => self.at.cast::<PyByteArray>().map_err(|_| Error::wrong_type("bytes"))?.to_vec(),
        };
        Ok(Given::Bytes(Cow::Owned(bytes)))
    }

    fn items(&mut self) -> Result<Given<'static>, Error> {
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
        self.open.push(Open { value: self.at.clone(), parts: Parts::Items { items, next: 0 } });
        Ok(Given::List(length))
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

    /// `fields`: the names that a key must be one of, those of a struct's fields.
    fn entries(
        &mut self,
        dict: &Bound<'py, PyDict>,
        fields: Option<&'static [&'static str]>,
    ) -> Result<Given<'static>, Error> {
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
        let parts = Parts::Entries { entries, next: 0, at_key: false, fields: fields.is_some() };
        self.open.push(Open { value: self.at.clone(), parts });
        Ok(Given::Map(count))
    }

    fn variant(&mut self, name: &str, variants: &'static [&'static str]) -> Result<Given<'static>, Error> {
        if name == PLAIN {
            let plain = Plain::encode(&self.at, "value").map_err(|error| self.raised(error))?;
            self.ready = Some(Given::Bytes(Cow::Owned(plain.bytes().to_vec())));
            return Ok(Given::Variant(Cow::Borrowed(plain.kind()), true));
        }
        let allowed = || format!("one of {}, as a string or as a dict {{name: data}}", one_of("", variants));
        if self.at.is_instance_of::<PyString>() {
            return Ok(Given::Variant(Cow::Owned(self.text("a string")?), false));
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
        Ok(Given::Variant(Cow::Owned(name), true))
    }

    fn anything(&mut self) -> Result<Given<'static>, Error> {
        let it = self.at.clone();
        Ok(if it.is_none() {
            Given::Nothing
        } else if let Ok(it) = it.cast::<PyBool>() {
            Given::Truth(it.is_true())
        } else if it.is_instance_of::<PyString>() {
            Given::Text(Cow::Owned(self.text("text")?))
        } else if let Ok(it) = it.cast::<PyFloat>() {
            Given::Float(it.value())
        } else if it.is_instance_of::<PyBytes>() {
            return self.bytes();
        } else if it.is_instance_of::<PyList>() || it.is_instance_of::<PyTuple>() {
            return self.items();
        } else if let Ok(dict) = it.cast::<PyDict>() {
            return self.entries(dict, None);
        } else if let Ok(it) = it.extract::<i64>() {
            u64::try_from(it).map_or(Given::Negative(it), Given::Whole)
        } else if let Ok(it) = it.extract::<u64>() {
            Given::Whole(it)
        } else {
            Given::Foreign
        })
    }
}

fn raised(slot: &mut Option<PyErr>, error: PyErr) -> Error {
    let problem = Error::new(&error);
    *slot = Some(error);
    problem
}

/// The numbers that there are of a size.
fn range(bits: u32, signed: bool) -> String {
    match (bits, signed) {
        (..=16, true) => {
            format!("a whole number from {} to {}", -(1_i64 << (bits - 1)), (1_i64 << (bits - 1)) - 1)
        }
        (..=32, false) => format!("a whole number from 0 to {}", (1_u64 << bits) - 1),
        (_, true) => format!("a whole number within {bits} bits"),
        (_, false) => format!("a whole number from 0, within {bits} bits"),
    }
}

impl Source<'static> for Values<'_, '_> {
    fn is_for_people(&self) -> bool {
        true
    }

    fn next(&mut self, wanted: Wanted) -> Result<Given<'static>, Error> {
        if let Some(ready) = self.ready.take() {
            return Ok(ready);
        }
        self.advance()?;
        match wanted {
            Wanted::Any => self.anything(),
            Wanted::Truth => {
                self.at.extract().map(Given::Truth).map_err(|_| Error::wrong_type("True or False"))
            }
            Wanted::Whole { bits, signed } => self.whole(bits, signed),
            Wanted::Float => match self.at.extract() {
                Ok(it) if !self.at.is_instance_of::<PyBool>() => Ok(Given::Float(it)),
                _ => Err(Error::wrong_type("a number")),
            },
            Wanted::Text => self.text("a string").map(|it| Given::Text(Cow::Owned(it))),
            Wanted::Bytes => self.bytes(),
            Wanted::Nothing if self.at.is_none() => Ok(Given::Nothing),
            Wanted::Nothing => Err(Error::wrong_type("None")),
            Wanted::List | Wanted::Tuple(_) => self.items(),
            Wanted::Map => {
                let dict = self.dict(|| "a dict".into())?;
                self.entries(&dict, None)
            }
            // As a key of a dict it could be no dict itself.
            Wanted::Struct(_) if self.at.is_instance_of::<PyTuple>() => self.items(),
            Wanted::Struct(fields) => {
                let dict = self.dict(|| format!("a dict with {}", one_of("the fields ", fields)))?;
                self.entries(&dict, Some(fields))
            }
            Wanted::Enum(name, variants) => self.variant(name, variants),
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
            if !names::can_be(&self.at) {
                return Err(Error::wrong_type(names::ALLOWED));
            }
            let id = names.find(&self.at).map_err(|error| self.raised(error))?;
            self.ready = Some(Given::Whole(id.0.into()));
        }
        if name == CONTENT {
            self.advance()?;
            let number = content::put_aside(&self.at).map_err(|error| self.raised(error))?;
            self.ready = Some(Given::Whole(number));
        }
        Ok(())
    }

    fn key(&mut self) -> Result<(), Error> {
        if let Some(Open { parts: Parts::Entries { next, at_key, .. }, .. }) = self.open.last_mut() {
            *next += 1;
            *at_key = true;
        }
        Ok(())
    }

    fn value(&mut self) {
        if let Some(Open { parts: Parts::Entries { at_key, .. }, .. }) = self.open.last_mut() {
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
            return Err(Error::wrong_type(format_args!("{{'{name}': ...}}, with what belongs to it")));
        }
        let parts = Parts::Variant(name.to_owned());
        self.open.push(Open { value: self.at.clone(), parts });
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
