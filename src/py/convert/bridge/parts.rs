//! Parses selections of parts of a value from Python, and applies them to Python objects.
use distlab_data::{Selection, one_of};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyInt, PyList, PySlice, PyString, PyTuple};

use super::error::Error;

type Object<'py> = Bound<'py, PyAny>;

/// Parses a selection: `True` for the whole value, a dict of fields, or a slice.
pub fn read(value: &Object<'_>) -> Result<Selection, Error> {
    if let Ok(fields) = value.cast::<PyDict>() {
        let field = |(name, wanted): (Object<'_>, Object<'_>)| {
            let name = name.cast::<PyString>().map_err(|_| Error::wrong_type(&name, "a name"))?;
            let name = name.to_string_lossy().into_owned();
            let wanted = read(&wanted).map_err(|it| it.within(name.clone()))?;
            Ok((name, wanted))
        };
        return fields.iter().map(field).collect::<Result<_, _>>().map(Selection::Fields);
    }
    let allowed = "True, a mapping of fields, or a slice with integers and without a step";
    if value.is_instance_of::<PySlice>() {
        let index = |name| -> Result<Option<isize>, Error> {
            let it = value.getattr(name)?;
            if it.is_none() {
                return Ok(None);
            }
            let whole = it.is_instance_of::<PyInt>() && !it.is_instance_of::<PyBool>();
            whole
                .then(|| it.extract().ok())
                .flatten()
                .map(Some)
                .ok_or_else(|| Error::wrong_type(value, allowed))
        };
        if matches!(index("step")?, None | Some(1)) {
            return Ok(Selection::Items { from: index("start")?.unwrap_or(0), to: index("stop")? });
        }
    } else if value.cast::<PyBool>().is_ok_and(|it| it.is_true()) {
        return Ok(Selection::Whole);
    }
    Err(Error::wrong_type(value, allowed))
}

/// Splits a selection into one for each of the fields `names`. Fails if it selects any other field.
pub fn split<const N: usize>(
    parts: Selection,
    names: [&'static str; N],
) -> Result<[Option<Selection>; N], Error> {
    let Selection::Fields(mut fields) = parts else {
        return match parts {
            Selection::Whole => Ok(names.map(|_| Some(Selection::Whole))),
            _ => Err(not_a_list()),
        };
    };
    let split = names.map(|name| {
        let index = fields.iter().position(|(it, _)| it == name)?;
        Some(fields.swap_remove(index).1)
    });
    match fields.first() {
        None => Ok(split),
        Some((other, _)) => Err(unknown_field(other, &names)),
    }
}

/// Returns the selected parts of a Python object.
pub fn pick<'py>(parts: &Selection, value: &Object<'py>) -> Result<Object<'py>, Error> {
    let py = value.py();
    if parts.is_whole() {
        return Ok(value.clone());
    }
    if let Ok(dict) = value.cast::<PyDict>() {
        let picked = PyDict::new(py);
        for (key, it) in dict.iter() {
            if matches!(parts, Selection::Items { .. }) {
                return Err(not_a_list());
            }
            let name = key.cast::<PyString>().ok().map(|it| it.to_string_lossy().into_owned());
            if let Some(wanted) = name.and_then(|name| parts.of(&name)) {
                let part = pick(wanted, &it).map_err(|error| error.within(key.to_string()))?;
                picked.set_item(&key, part)?;
            }
        }
        return Ok(picked.into_any());
    }
    let of = |items: Vec<Object<'py>>| -> Result<Vec<Object<'py>>, Error> {
        let (wanted, of_each) = parts.items(items.len());
        items.get(wanted).unwrap_or_default().iter().map(|it| pick(of_each, it)).collect()
    };
    Ok(match (value.cast::<PyList>(), value.cast::<PyTuple>()) {
        (Ok(list), _) => PyList::new(py, of(list.iter().collect())?)?.into_any(),
        (_, Ok(tuple)) => PyTuple::new(py, of(tuple.iter().collect())?)?.into_any(),
        _ => value.clone(),
    })
}

pub(super) fn unknown_field(name: &str, fields: &[&str]) -> Error {
    Error::new(format_args!("no '{name}' here: {}", one_of("only the fields ", fields)))
}

pub(super) fn not_a_list() -> Error {
    Error::new("only a list can be sliced")
}
