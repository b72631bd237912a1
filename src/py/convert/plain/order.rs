//! Sets in an order of their own, in place of those whose order is another one in each process.
//!
//! The classes are Python's (`_usercode/sorted_sets.py`). Whatever is decoded has them. What handlers leave behind is looked
//! through after each of them, where plain sets may be new.
use std::collections::BTreeMap;

use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{
    PyBool, PyBytes, PyDict, PyFloat, PyFrozenSet, PyInt, PyList, PyModule, PySet, PyString, PyTuple, PyType,
};

use super::Plain;
use super::classes::{self, Shape};

/// Collections longer than this are judged by some of their items, as those of one collection are alike: if none of
/// these has a set in it, the others are not looked at.
const SAMPLED: usize = 64;

/// How many items of a long collection are looked at first.
const SAMPLE: usize = 4;

/// How deep to look, and at how many collections, after a handler: a state may be a tree of any size, and is looked
/// through each time.
const SHALLOW: Bounds = Bounds { depth: 16, collections: 1_000 };

/// The same when a node is copied, which takes longer anyhow.
const DEEP: Bounds = Bounds { depth: 200, collections: usize::MAX };

#[derive(Clone, Copy)]
struct Bounds {
    depth: u32,
    collections: usize,
}

/// By address, classes whose instances show nothing of what is in them. Kept for good, so that an address is never
/// another class's.
static OPAQUE: Mutex<BTreeMap<usize, Py<PyType>>> = Mutex::new(BTreeMap::new());

fn is_opaque(class: &Bound<'_, PyType>) -> bool {
    OPAQUE.lock().contains_key(&(class.as_ptr() as usize))
}

struct Kinds {
    set: Py<PyType>,
    frozen: Py<PyType>,
}

static KINDS: PyOnceLock<Kinds> = PyOnceLock::new();

fn kinds(py: Python<'_>) -> PyResult<&Kinds> {
    KINDS.get_or_try_init(py, || {
        let module = py.import("distlab._usercode.sorted_sets")?;
        let get = |name: &str| Ok::<_, PyErr>(module.getattr(name)?.cast_into::<PyType>()?.unbind());
        Ok(Kinds { set: get("SortedSet")?, frozen: get("SortedFrozenSet")? })
    })
}

/// A set with an order of its own.
pub fn set<'py>(py: Python<'py>, elements: Vec<Bound<'py, PyAny>>) -> PyResult<Bound<'py, PyAny>> {
    kinds(py)?.set.bind(py).call1((PyList::new(py, elements)?,))
}

/// A frozenset with an order of its own.
pub fn frozen_set<'py>(py: Python<'py>, elements: Vec<Bound<'py, PyAny>>) -> PyResult<Bound<'py, PyAny>> {
    kinds(py)?.frozen.bind(py).call1((PyList::new(py, elements)?,))
}

/// Whether it is one of either kind.
pub fn is_sorted(it: &Bound<'_, PyAny>) -> PyResult<bool> {
    let (class, kinds) = (it.get_type(), kinds(it.py())?);
    Ok(class.is(&kinds.set) || class.is(&kinds.frozen))
}

/// Values in the order of their encodings.
pub fn in_order(values: Vec<Bound<'_, PyAny>>) -> PyResult<Vec<Bound<'_, PyAny>>> {
    let encoded = values.into_iter().map(|it| Ok((Plain::encode(&it, "element")?, it)));
    let mut encoded = encoded.collect::<PyResult<Vec<_>>>()?;
    encoded.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(encoded.into_iter().map(|(_, it)| it).collect())
}

/// The value itself, or, if it is or has plain sets, one that has sorted ones instead.
pub fn settled<'py>(value: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let mut settling = Settling::new(&value, true)?;
    Ok(settling.value(&value)?.instead.unwrap_or(value))
}

/// The attributes of an object, if it has any that are its own.
pub fn attributes<'py>(object: &Bound<'py, PyAny>) -> PyResult<Option<Bound<'py, PyDict>>> {
    let found = object.getattr_opt(intern!(object.py(), "__dict__"))?;
    Ok(found.and_then(|it| it.cast_into::<PyDict>().ok()))
}

/// Returns the values in the `__slots__` of an object, or `None` if there are none.
pub fn slots<'py>(object: &Bound<'py, PyAny>) -> PyResult<Option<Bound<'py, PyDict>>> {
    let py = object.py();
    if !object.get_type().hasattr(intern!(py, "__slots__"))? {
        return Ok(None);
    }
    // The default implementation returns `(__dict__, slots)` if a slot is set.
    let state = py.get_type::<PyAny>().call_method1(intern!(py, "__getstate__"), (object,))?;
    Ok(state.extract::<(Bound<'py, PyAny>, Bound<'py, PyDict>)>().ok().map(|(_, slots)| slots))
}

/// Returns all attributes of an object: those in its `__dict__` and in its slots. The caller must not change them.
pub fn all_attributes<'py>(object: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
    match (attributes(object)?, slots(object)?) {
        (Some(own), Some(slots)) => slots.update(own.as_mapping()).map(|()| slots),
        (own, slots) => Ok(own.or(slots).unwrap_or_else(|| PyDict::new(object.py()))),
    }
}

/// Sets attributes of an object, also in its slots, and also if it is frozen.
pub fn set_attributes(object: &Bound<'_, PyAny>, values: &Bound<'_, PyDict>) -> PyResult<()> {
    let set = object.py().get_type::<PyAny>().getattr(intern!(object.py(), "__setattr__"))?;
    values.iter().try_for_each(|(name, value)| set.call1((object, name, value)).map(drop))
}

/// As [`settle`], for the values in the slots of an object.
pub fn settle_slots(object: &Bound<'_, PyAny>, thorough: bool) -> PyResult<()> {
    let Some(slots) = slots(object)? else { return Ok(()) };
    settle(&slots, thorough)?;
    set_attributes(object, &slots)
}

/// Gives attributes sorted sets for plain ones, wherever they have some; `thorough`: also where nobody would expect
/// them, among thousands of other things.
pub fn settle(attributes: &Bound<'_, PyDict>, thorough: bool) -> PyResult<()> {
    if attributes.iter().all(|(_, it)| is_simple(&it)) {
        return Ok(());
    }
    Settling::new(attributes.as_any(), thorough)?.dict(attributes).map(drop)
}

/// Whether a value is of a kind that nothing can be in.
fn is_simple(it: &Bound<'_, PyAny>) -> bool {
    it.is_exact_instance_of::<PyInt>()
        || it.is_exact_instance_of::<PyString>()
        || it.is_exact_instance_of::<PyBool>()
        || it.is_none()
        || it.is_exact_instance_of::<PyFloat>()
        || it.is_exact_instance_of::<PyBytes>()
}

/// What was found in place of a value.
#[derive(Clone, Default)]
struct Found<'py> {
    /// What it has to be replaced by.
    instead: Option<Bound<'py, PyAny>>,
    /// Whether there are sets in it, of whatever kind.
    sets: bool,
}

struct Settling<'py> {
    kinds: &'py Kinds,
    thorough: bool,
    left: Bounds,
    /// By address, what was looked at already, and what was found; kept alive, so that an address stays its own.
    seen: BTreeMap<usize, (Bound<'py, PyAny>, Found<'py>)>,
}

impl<'py> Settling<'py> {
    fn new(object: &Bound<'py, PyAny>, thorough: bool) -> PyResult<Self> {
        let left = if thorough { DEEP } else { SHALLOW };
        Ok(Self { kinds: kinds(object.py())?, thorough, left, seen: BTreeMap::new() })
    }

    fn value(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        if is_simple(it) {
            return Ok(Found::default());
        }
        let class = it.get_type();
        if class.is(&self.kinds.set) || class.is(&self.kinds.frozen) {
            return Ok(Found { instead: None, sets: true });
        }
        if self.left.depth == 0 || self.left.collections == 0 {
            return Ok(Found::default());
        }
        self.left = Bounds { depth: self.left.depth - 1, collections: self.left.collections - 1 };
        let found = match it.cast::<PyTuple>() {
            Ok(tuple) => self.tuple(tuple),
            Err(_) => self.once(it),
        };
        self.left.depth += 1;
        found
    }

    /// What may be in several places, or in itself.
    fn once(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        let address = it.as_ptr() as usize;
        if let Some((_, found)) = self.seen.get(&address) {
            return Ok(found.clone());
        }
        self.seen.insert(address, (it.clone(), Found::default()));
        let found = self.container(it)?;
        self.seen.insert(address, (it.clone(), found.clone()));
        Ok(found)
    }

    fn container(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        let py = it.py();
        if let Ok(plain) = it.cast_exact::<PySet>() {
            let elements = plain.iter().map(|it| self.new_value(it)).collect::<PyResult<Vec<_>>>()?;
            return Ok(Found { instead: Some(set(py, elements)?), sets: true });
        }
        if let Ok(plain) = it.cast_exact::<PyFrozenSet>() {
            let elements = plain.iter().map(|it| self.new_value(it)).collect::<PyResult<Vec<_>>>()?;
            return Ok(Found { instead: Some(frozen_set(py, elements)?), sets: true });
        }
        let sets = if let Ok(dict) = it.cast::<PyDict>() {
            self.dict(dict)?
        } else if let Ok(list) = it.cast::<PyList>() {
            self.list(list)?
        } else if it.is_instance_of::<PyType>()
            || it.is_instance_of::<PyModule>()
            || is_opaque(&it.get_type())
        {
            false
        } else {
            match attributes(it)? {
                Some(attributes) => self.dict(&attributes)?,
                None => self.slots(it)?,
            }
        };
        Ok(Found { instead: None, sets })
    }

    fn new_value(&mut self, it: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        Ok(self.value(&it)?.instead.unwrap_or(it))
    }

    fn tuple(&mut self, tuple: &Bound<'py, PyTuple>) -> PyResult<Found<'py>> {
        let (mut items, mut changed, mut sets) = (Vec::new(), false, false);
        for item in tuple.iter() {
            let found = self.value(&item)?;
            sets |= found.sets;
            changed |= found.instead.is_some();
            items.push(found.instead.unwrap_or(item));
        }
        if !changed {
            return Ok(Found { instead: None, sets });
        }
        let py = tuple.py();
        let instead = match tuple.is_exact_instance_of::<PyTuple>() {
            true => PyTuple::new(py, items)?.into_any(),
            // Of a named tuple; no code of its class runs.
            false => {
                let new = py.get_type::<PyTuple>().getattr(intern!(py, "__new__"))?;
                new.call1((tuple.get_type(), PyTuple::new(py, items)?))?
            }
        };
        Ok(Found { instead: Some(instead), sets })
    }

    fn list(&mut self, list: &Bound<'py, PyList>) -> PyResult<bool> {
        let (len, mut sets) = (list.len(), false);
        if len > SAMPLED && !self.thorough {
            for at in (0..SAMPLE).chain(len - SAMPLE..len) {
                sets |= self.value(&list.get_item(at)?)?.sets;
            }
            if !sets {
                return Ok(false);
            }
        }
        for at in 0..len {
            let found = self.value(&list.get_item(at)?)?;
            sets |= found.sets;
            if let Some(instead) = found.instead {
                list.set_item(at, instead)?;
            }
        }
        Ok(sets)
    }

    fn dict(&mut self, dict: &Bound<'py, PyDict>) -> PyResult<bool> {
        let mut sets = false;
        if dict.len() > SAMPLED && !self.thorough {
            for (_, value) in dict.iter().take(2 * SAMPLE) {
                sets |= self.value(&value)?.sets;
            }
            if !sets {
                return Ok(false);
            }
        }
        let (mut changes, mut new_keys) = (Vec::new(), false);
        for (key, value) in dict.iter() {
            let found = self.value(&value)?;
            sets |= found.sets;
            new_keys |= self.thorough && self.value(&key)?.instead.is_some();
            if let Some(instead) = found.instead {
                changes.push((key, instead));
            }
        }
        if new_keys && dict.is_exact_instance_of::<PyDict>() {
            return self.keys(dict).map(|()| true);
        }
        for (key, instead) in changes {
            dict.set_item(key, instead)?;
        }
        Ok(sets)
    }

    /// Puts everything into a dict anew, in the same order: a key that is there would stay what it is.
    fn keys(&mut self, dict: &Bound<'py, PyDict>) -> PyResult<()> {
        let items: Vec<_> = dict.iter().collect();
        dict.clear();
        items
            .into_iter()
            .try_for_each(|(key, value)| dict.set_item(self.new_value(key)?, self.new_value(value)?))
    }

    /// The fields of a dataclass that has no `__dict__`.
    fn slots(&mut self, it: &Bound<'py, PyAny>) -> PyResult<bool> {
        let (py, mut sets) = (it.py(), false);
        let class = classes::of(&it.get_type())?;
        let Some(Shape::Dataclass(fields)) = class.as_deref().map(|it| &it.shape) else {
            OPAQUE.lock().insert(it.get_type().as_ptr() as usize, it.get_type().unbind());
            return Ok(false);
        };
        for name in fields {
            let Some(value) = it.getattr_opt(name.bind(py))? else { continue };
            let found = self.value(&value)?;
            sets |= found.sets;
            if let Some(instead) = found.instead {
                let object = py.get_type::<PyAny>();
                object.call_method1(intern!(py, "__setattr__"), (it, name.bind(py), instead))?;
            }
        }
        Ok(sets)
    }
}
