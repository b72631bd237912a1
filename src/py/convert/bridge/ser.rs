//! Into Python: what was taken down, as objects.
use std::cell::Cell;

use distlab_data::{Desk, Known, Parts, Token, Tokens, aside};
use distlab_sim::NodeId;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyFloat, PyList, PyString, PyTuple};
use serde::Serialize;

use super::error::{self, Error};
use super::names::Names;
use super::parts::{self, no_list, unknown_field};
use super::{CONTENT, NODE_ID, PLAIN};
use crate::content;
use crate::plain::Plain;

type Object<'py> = Bound<'py, PyAny>;

/// The types whose values are marked.
const MARKS: &[&str] = &[NODE_ID, PLAIN, CONTENT];

/// What is kept from one value to the next.
#[derive(Default)]
struct Bench {
    desk: Desk,
    strings: Strings,
}

/// Names as Python has them, by their numbers.
#[derive(Default)]
struct Strings {
    variants: Vec<Py<PyString>>,
    fields: Vec<Vec<Py<PyString>>>,
}

thread_local! { static BENCH: Cell<Option<Box<Bench>>> = const { Cell::new(None) } }

/// `parts` of a value.
pub fn show<'py, T: Serialize + ?Sized>(
    py: Python<'py>,
    names: Option<&Names>,
    parts: &Parts,
    value: &T,
) -> Result<Object<'py>, Error> {
    // Code of the user that runs in between may come here as well, and finds none.
    let mut bench = BENCH.take().unwrap_or_default();
    let shown = aside::with(|| {
        let tokens = bench.desk.show(value, parts, MARKS)?;
        bench.strings.learn(py, tokens.names);
        Shower { py, names, strings: &bench.strings, tokens }.value(parts)
    });
    BENCH.set(Some(bench));
    shown
}

impl Strings {
    fn learn(&mut self, py: Python<'_>, known: &Known<'_>) {
        let intern = |name: &&str| PyString::intern(py, name).unbind();
        self.variants.extend(known.names[self.variants.len()..].iter().map(intern));
        let new = &known.shapes[self.fields.len()..];
        self.fields.extend(new.iter().map(|shape| shape.fields.iter().map(intern).collect()));
    }
}

struct Shower<'a, 'py> {
    py: Python<'py>,
    names: Option<&'a Names>,
    strings: &'a Strings,
    tokens: Tokens<'a, 'a>,
}

impl<'py> Shower<'_, 'py> {
    fn value(&mut self, parts: &Parts) -> Result<Object<'py>, Error> {
        let py = self.py;
        Ok(match self.tokens.token()? {
            Token::Whole(it) => it.into_pyobject(py).map_err(PyErr::from)?.into_any(),
            Token::Negative(it) => it.into_pyobject(py).map_err(PyErr::from)?.into_any(),
            Token::Large(it) => it.into_pyobject(py).map_err(PyErr::from)?.into_any(),
            Token::Low(it) => it.into_pyobject(py).map_err(PyErr::from)?.into_any(),
            Token::Null => py.None().into_bound(py),
            Token::Bool(it) => it.into_pyobject(py).map_err(PyErr::from)?.to_owned().into_any(),
            Token::Float(it) => PyFloat::new(py, it).into_any(),
            Token::Text(it) => PyString::new(py, it).into_any(),
            Token::Bytes(it) => PyBytes::new(py, it).into_any(),
            Token::List(length) => PyList::new(py, self.items(length, parts)?)?.into_any(),
            Token::Tuple(length) => PyTuple::new(py, self.items(length, parts)?)?.into_any(),
            Token::Map(length) => self.map(length, parts)?,
            Token::Struct(number, shape) => self.fields(number, &shape.fields, parts)?,
            Token::BareVariant(number) => self.strings.variants[number].bind(py).clone().into_any(),
            Token::Variant(number) => self.variant(number, parts)?,
            Token::Some => self.value(parts)?,
            Token::Marked(0) => {
                let id = self.value(parts)?;
                let name = self.names.and_then(|names| names.get(NodeId(id.extract().ok()?)));
                name.map_or(id, |it| it.bind(py).clone().into_any())
            }
            Token::Marked(2) => {
                let Token::Whole(number) = self.tokens.token()? else { return Err(Error::new("no number")) };
                content::taken(py, number)?.ok_or_else(|| Error::new("no such content"))?
            }
            Token::Marked(_) => {
                let Token::Bytes(bytes) = self.tokens.token()? else { return Err(Error::new("no encoding")) };
                parts::pick(parts, &Plain::decode_bytes(bytes, py)?)?
            }
            Token::Shared(_) => self.value(parts)?,
            Token::Absent | Token::Again(_) => return Err(Error::new("nothing is there to show")),
        })
    }

    /// Whether the next value is wanted.
    fn is_wanted(&mut self) -> Result<bool, Error> {
        Ok(!self.tokens.pass_absent()?)
    }

    fn items(&mut self, length: usize, parts: &Parts) -> Result<Vec<Object<'py>>, Error> {
        // Of a slice, only the items in it were taken down.
        let parts = if matches!(parts, Parts::Items { .. }) { &Parts::Whole } else { parts };
        let item = |place| self.value(parts).map_err(|it| it.within(format!("[{place}]")));
        (0..length).map(item).collect()
    }

    fn fields(&mut self, number: usize, fields: &[&str], parts: &Parts) -> Result<Object<'py>, Error> {
        match parts {
            Parts::Whole => {}
            Parts::Items { .. } => return Err(no_list()),
            // What is wanted of something with fields of fixed names must be there.
            Parts::Fields(wanted) => {
                if let Some((name, _)) = wanted.iter().find(|(name, _)| !fields.contains(&name.as_str())) {
                    return Err(unknown_field(name, fields));
                }
            }
        }
        let dict = PyDict::new(self.py);
        let strings = self.strings;
        for (name, field) in strings.fields[number].iter().zip(fields) {
            if self.is_wanted()? {
                let inside = parts.of(field).unwrap_or(&Parts::Whole);
                let value = self.value(inside).map_err(|it| it.within(*field))?;
                dict.set_item(name, value)?;
            }
        }
        Ok(dict.into_any())
    }

    fn map(&mut self, length: usize, parts: &Parts) -> Result<Object<'py>, Error> {
        if matches!(parts, Parts::Items { .. }) && length > 0 {
            return Err(no_list());
        }
        let dict = PyDict::new(self.py);
        for _ in 0..length {
            let key = hashable(self.value(&Parts::Whole)?)?;
            if self.is_wanted()? {
                let inside = match key.cast::<PyString>() {
                    Ok(name) => parts.of(&name.to_string_lossy()).unwrap_or(&Parts::Whole),
                    Err(_) => &Parts::Whole,
                };
                let value =
                    self.value(inside).map_err(|it| it.within(format!("[{}]", error::shown(&key))))?;
                dict.set_item(key, value)?;
            }
        }
        Ok(dict.into_any())
    }

    /// `{"variant": content}`
    fn variant(&mut self, number: usize, parts: &Parts) -> Result<Object<'py>, Error> {
        if matches!(parts, Parts::Items { .. }) {
            return Err(no_list());
        }
        let dict = PyDict::new(self.py);
        if self.is_wanted()? {
            let name = self.tokens.names.names[number];
            let inside = parts.of(name).unwrap_or(&Parts::Whole);
            let content = self.value(inside).map_err(|it| it.within(name))?;
            dict.set_item(&self.strings.variants[number], content)?;
        }
        Ok(dict.into_any())
    }
}

/// What can be a key of a dict: instead of a list a tuple, and of a struct the tuple of its fields.
fn hashable<'py>(key: Object<'py>) -> Result<Object<'py>, Error> {
    let py = key.py();
    let parts: Vec<_> = match (key.cast::<PyList>(), key.cast::<PyTuple>(), key.cast::<PyDict>()) {
        (Ok(list), _, _) => list.iter().map(hashable).collect::<Result<_, _>>()?,
        (_, Ok(tuple), _) => tuple.iter().map(hashable).collect::<Result<_, _>>()?,
        (_, _, Ok(dict)) => dict.values().iter().map(hashable).collect::<Result<_, _>>()?,
        _ => return Ok(key),
    };
    Ok(PyTuple::new(py, parts)?.into_any())
}
