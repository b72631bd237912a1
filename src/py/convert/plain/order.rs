//! Replaces Python's sets, whose iteration order differs between processes, with sorted sets.
//!
//! The sorted classes are defined in `_usercode/sorted_sets.py`. Decoding always produces them. A handler may
//! create plain sets, so the node's state is scanned for them after each handler call.
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{
    PyBool, PyBytes, PyDict, PyFloat, PyFrozenSet, PyInt, PyList, PyModule, PySet, PyString, PyTuple, PyType,
    PyWeakrefReference,
};

use super::classes::{self, ByClass, Shape};
use super::constants::{Constants, MANY};
use super::{Plain, exactly};

/// Collections longer than this are assumed to be homogeneous: if a sample of their items contains no set,
/// the rest is not scanned.
const SAMPLING_THRESHOLD: usize = 64;

/// The number of items that are sampled from each end of a long list. Twice as many are sampled from a dict.
const SAMPLE: usize = 4;

/// The limits of the scan after each handler call. They bound its cost, because the state may be arbitrarily
/// large.
const SHALLOW: Bounds = Bounds { depth: 16, collections: 1_000 };

/// The limits of the scan when a node is copied, which visits the whole state anyway.
const DEEP: Bounds = Bounds { depth: 200, collections: usize::MAX };

#[derive(Clone, Copy)]
struct Bounds {
    depth: u32,
    collections: usize,
}

/// The classes whose instances have no inspectable contents.
static OPAQUE: Mutex<ByClass<()>> = Mutex::new(ByClass::EMPTY);

fn is_opaque(class: &Bound<'_, PyType>) -> bool {
    OPAQUE.lock().get(class).is_some()
}

struct SetClasses {
    set: Py<PyType>,
    frozen: Py<PyType>,
}

static SET_CLASSES: PyOnceLock<SetClasses> = PyOnceLock::new();

fn set_classes(py: Python<'_>) -> PyResult<&SetClasses> {
    SET_CLASSES.get_or_try_init(py, || {
        let module = py.import("distlab._usercode.sorted_sets")?;
        let get = |name: &str| Ok::<_, PyErr>(module.getattr(name)?.cast_into::<PyType>()?.unbind());
        Ok(SetClasses { set: get("SortedSet")?, frozen: get("SortedFrozenSet")? })
    })
}

/// Creates a `SortedSet`.
pub fn set<'py>(py: Python<'py>, elements: Vec<Bound<'py, PyAny>>) -> PyResult<Bound<'py, PyAny>> {
    set_classes(py)?.set.bind(py).call1((PyList::new(py, elements)?,))
}

/// Creates a `SortedFrozenSet`.
pub fn frozen_set<'py>(py: Python<'py>, elements: Vec<Bound<'py, PyAny>>) -> PyResult<Bound<'py, PyAny>> {
    set_classes(py)?.frozen.bind(py).call1((PyList::new(py, elements)?,))
}

/// Returns `true` if `it` is a `SortedSet` or a `SortedFrozenSet`.
pub fn is_sorted(it: &Bound<'_, PyAny>) -> PyResult<bool> {
    let (class, set_classes) = (it.get_type(), set_classes(it.py())?);
    Ok(class.is(&set_classes.set) || class.is(&set_classes.frozen))
}

/// Sorts values by their encodings.
#[pyfunction]
pub fn in_order(values: Vec<Bound<'_, PyAny>>) -> PyResult<Vec<Bound<'_, PyAny>>> {
    let encoded = values.into_iter().map(|it| Ok((Plain::encode(&it, "element")?, it)));
    let mut encoded = encoded.collect::<PyResult<Vec<_>>>()?;
    encoded.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(encoded.into_iter().map(|(_, it)| it).collect())
}

/// Returns `value` with all plain sets in it replaced with sorted ones.
pub fn with_sorted_sets<'py>(value: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let mut scanner = Scanner::new(&value, true)?;
    Ok(scanner.value(&value)?.replacement.unwrap_or(value))
}

/// Returns the `__dict__` of an object, if it has one.
pub fn attributes<'py>(object: &Bound<'py, PyAny>) -> PyResult<Option<Bound<'py, PyDict>>> {
    let found = object.getattr_opt(intern!(object.py(), "__dict__"))?;
    Ok(found.and_then(|it| it.cast_into::<PyDict>().ok()))
}

/// Returns a memo for `copy.deepcopy`, with copies of an object's attributes that are dicts or lists of immutable
/// values. A shallow copy of such a table is equal to a deep one, and far faster.
pub fn flat_copies<'py>(object: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
    let is_immutable = |value: &Bound<'_, PyAny>| {
        is_simple(value)
            || exactly::<PyTuple>(value).is_some_and(|tuple| tuple.iter().all(|it| is_simple(&it)))
    };
    let (memo, originals) = (PyDict::new(object.py()), PyList::empty(object.py()));
    for (_, value) in attributes(object)?.into_iter().flatten() {
        let is_flat = match exactly::<PyDict>(&value) {
            Some(dict) => dict.iter().all(|(key, item)| is_immutable(&key) && is_immutable(&item)),
            None => exactly::<PyList>(&value).is_some_and(|list| list.iter().all(|item| is_immutable(&item))),
        };
        if is_flat {
            memo.set_item(value.as_ptr().addr(), value.call_method0(intern!(object.py(), "copy"))?)?;
            originals.append(value)?;
        }
    }
    memo.set_item(memo.as_ptr().addr(), originals)?; // as deepcopy does, so that no id is reused
    Ok(memo)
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

/// Sets attributes of an object, including slots. Works on frozen dataclasses too.
pub fn set_attributes(object: &Bound<'_, PyAny>, values: &Bound<'_, PyDict>) -> PyResult<()> {
    let set = object.py().get_type::<PyAny>().getattr(intern!(object.py(), "__setattr__"))?;
    values.iter().try_for_each(|(name, value)| set.call1((object, name, value)).map(drop))
}

/// Like [`sort_sets`], for the values in the slots of an object.
pub fn sort_sets_in_slots(object: &Bound<'_, PyAny>, thorough: bool) -> PyResult<()> {
    let Some(slots) = slots(object)? else { return Ok(()) };
    sort_sets(&slots, thorough)?;
    set_attributes(object, &slots)
}

/// Replaces the plain sets in `attributes` with sorted ones. If `thorough` is set, long collections are
/// scanned completely and not sampled.
pub fn sort_sets(attributes: &Bound<'_, PyDict>, thorough: bool) -> PyResult<()> {
    if attributes.len() < MANY && attributes.iter().all(|(_, value)| is_simple(&value)) {
        return Ok(());
    }
    Scanner::new(attributes.as_any(), thorough)?.dict(attributes).map(drop)
}

/// Returns `true` for scalars, which cannot contain sets.
#[inline(always)]
fn is_simple(it: &Bound<'_, PyAny>) -> bool {
    it.is_exact_instance_of::<PyInt>()
        || it.is_exact_instance_of::<PyString>()
        || it.is_exact_instance_of::<PyBool>()
        || it.is_none()
        || it.is_exact_instance_of::<PyFloat>()
        || it.is_exact_instance_of::<PyBytes>()
}

/// Returns `true` for a short list or dict of scalars only, which is cheaper to read again than to remember.
fn has_few_scalars(value: &Bound<'_, PyAny>) -> bool {
    if let Some(dict) = exactly::<PyDict>(value) {
        let len = dict.len();
        return len == 0
            || (len < MANY && dict.iter().take(len).all(|(key, item)| is_simple(&key) && is_simple(&item)));
    }
    exactly::<PyList>(value).is_some_and(|list| {
        let len = list.len();
        len < MANY && (0..len).all(|index| list.get_item(index).is_ok_and(|item| is_simple(&item)))
    })
}

/// The result of scanning a value.
#[derive(Clone, Default)]
struct Found<'py> {
    /// The replacement for the value, if it needs one.
    replacement: Option<Bound<'py, PyAny>>,
    /// Whether the value contains any sets, plain or sorted.
    sets: bool,
}

struct Scanner<'py> {
    set_classes: &'py SetClasses,
    thorough: bool,
    left: Bounds,
    constants: Constants,
    /// The objects scanned so far and their results, by address. They are kept alive so that their addresses
    /// are not reused.
    seen: BTreeMap<usize, (Bound<'py, PyAny>, Found<'py>)>,
}

impl<'py> Scanner<'py> {
    fn new(object: &Bound<'py, PyAny>, thorough: bool) -> PyResult<Self> {
        let left = if thorough { DEEP } else { SHALLOW };
        Ok(Self {
            set_classes: set_classes(object.py())?,
            thorough,
            left,
            constants: Constants::default(),
            seen: BTreeMap::new(),
        })
    }

    /// Returns `true` for a scalar or a cached constant, which need no scan. The latter counts towards the limits.
    #[inline(always)]
    fn skips(&mut self, value: &Bound<'py, PyAny>) -> bool {
        if !value.is_exact_instance_of::<PyTuple>() {
            return is_simple(value);
        }
        match self.constants.get(value) {
            Some(constant) if u32::from(constant.tuples) <= self.left.depth => {
                self.left.collections = self.left.collections.saturating_sub(constant.tuples.into());
                true
            }
            _ => false,
        }
    }

    fn value(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        if self.skips(it) { Ok(Found::default()) } else { self.compound(it) }
    }

    fn compound(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        let class = it.get_type_ptr().cast();
        if self.set_classes.set.as_ptr() == class || self.set_classes.frozen.as_ptr() == class {
            return Ok(Found { replacement: None, sets: true });
        }
        if self.left.depth == 0 || self.left.collections == 0 {
            return Ok(Found::default());
        }
        self.left = Bounds { depth: self.left.depth - 1, collections: self.left.collections - 1 };
        let found = if let Some(tuple) = exactly::<PyTuple>(it) {
            self.tuple(tuple)
        } else if has_few_scalars(it) {
            Ok(Found::default())
        } else if it.is_instance_of::<PyTuple>() {
            self.tuple(it.cast()?)
        } else {
            self.once(it)
        };
        self.left.depth += 1;
        found
    }

    /// Scans an object at most once, because it may be shared or contain itself.
    fn once(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        let address = it.as_ptr() as usize;
        match self.seen.entry(address) {
            Entry::Occupied(known) => return Ok(known.get().1.clone()),
            Entry::Vacant(new) => new.insert((it.clone(), Found::default())),
        };
        let found = self.container(it)?;
        if found.sets {
            self.seen.insert(address, (it.clone(), found.clone()));
        }
        Ok(found)
    }

    fn container(&mut self, it: &Bound<'py, PyAny>) -> PyResult<Found<'py>> {
        let py = it.py();
        if let Some(plain) = exactly::<PySet>(it) {
            let elements = plain.iter().map(|it| self.new_value(it)).collect::<PyResult<Vec<_>>>()?;
            return Ok(Found { replacement: Some(set(py, elements)?), sets: true });
        }
        if let Some(plain) = exactly::<PyFrozenSet>(it) {
            let elements = plain.iter().map(|it| self.new_value(it)).collect::<PyResult<Vec<_>>>()?;
            return Ok(Found { replacement: Some(frozen_set(py, elements)?), sets: true });
        }
        let sets = if it.is_instance_of::<PyDict>() {
            self.dict(it.cast()?)?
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
        Ok(Found { replacement: None, sets })
    }

    fn new_value(&mut self, it: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        Ok(self.value(&it)?.replacement.unwrap_or(it))
    }

    /// Scans the items of a tuple, and passes the index and the replacement of each one that needs it to `replace`.
    /// Returns `true` if there are sets. Lists and dicts are copied to tuples, which take far fewer calls to read.
    fn items(
        &mut self,
        tuple: &Bound<'py, PyTuple>,
        replace: &mut dyn FnMut(usize, Bound<'py, PyAny>) -> PyResult<()>,
    ) -> PyResult<bool> {
        let (items, mut sets) = (tuple.iter_borrowed(), false);
        if items.len() >= MANY {
            self.constants.open();
        }
        for (index, item) in items.enumerate() {
            if !self.skips(&item) {
                let found = self.compound(&item)?;
                sets |= found.sets;
                if let Some(replacement) = found.replacement {
                    replace(index, replacement)?;
                }
            }
        }
        Ok(sets)
    }

    fn tuple(&mut self, tuple: &Bound<'py, PyTuple>) -> PyResult<Found<'py>> {
        let mut changed = None;
        let sets = self.items(tuple, &mut |index, item| {
            changed.get_or_insert_with(|| tuple.iter().collect::<Vec<_>>())[index] = item;
            Ok(())
        })?;
        let Some(items) = changed else { return Ok(Found { replacement: None, sets }) };
        let py = tuple.py();
        let replacement = match tuple.is_exact_instance_of::<PyTuple>() {
            true => PyTuple::new(py, items)?.into_any(),
            // Rebuild a named tuple without running code of its class.
            false => {
                let new = py.get_type::<PyTuple>().getattr(intern!(py, "__new__"))?;
                new.call1((tuple.get_type(), PyTuple::new(py, items)?))?
            }
        };
        Ok(Found { replacement: Some(replacement), sets })
    }

    fn list(&mut self, list: &Bound<'py, PyList>) -> PyResult<bool> {
        let (len, mut sets) = (list.len(), false);
        if len > SAMPLING_THRESHOLD && !self.thorough {
            for at in (0..SAMPLE).chain(len - SAMPLE..len) {
                sets |= self.value(&list.get_item(at)?)?.sets;
            }
            if !sets {
                return Ok(false);
            }
        }
        Ok(self.items(&list.to_tuple(), &mut |index, item| list.set_item(index, item))? || sets)
    }

    fn dict(&mut self, dict: &Bound<'py, PyDict>) -> PyResult<bool> {
        let (len, mut sets) = (dict.len(), false);
        if len > SAMPLING_THRESHOLD && !self.thorough {
            for (_, value) in dict.iter().take(2 * SAMPLE) {
                sets |= self.value(&value)?.sets;
            }
            if !sets {
                return Ok(false);
            }
        }
        if len >= MANY && !self.thorough {
            let mut keys = None;
            let mut replace =
                |index, value| dict.set_item(keys.get_or_insert_with(|| dict.keys()).get_item(index)?, value);
            return Ok(self.items(&dict.values().to_tuple(), &mut replace)? || sets);
        }
        let (mut changes, mut new_keys) = (Vec::new(), false);
        for (key, value) in dict.iter() {
            let found = self.value(&value)?;
            sets |= found.sets;
            new_keys |= self.thorough && self.value(&key)?.replacement.is_some();
            if let Some(replacement) = found.replacement {
                changes.push((key, replacement));
            }
        }
        if new_keys && dict.is_exact_instance_of::<PyDict>() {
            return self.keys(dict).map(|()| true);
        }
        for (key, replacement) in changes {
            dict.set_item(key, replacement)?;
        }
        Ok(sets)
    }

    /// Rebuilds a dict in the same order, because assigning to an equal key would keep the old key object.
    fn keys(&mut self, dict: &Bound<'py, PyDict>) -> PyResult<()> {
        let items: Vec<_> = dict.iter().collect();
        dict.clear();
        items
            .into_iter()
            .try_for_each(|(key, value)| dict.set_item(self.new_value(key)?, self.new_value(value)?))
    }

    /// Scans the fields of a dataclass that has no `__dict__`.
    fn slots(&mut self, it: &Bound<'py, PyAny>) -> PyResult<bool> {
        let (py, mut sets) = (it.py(), false);
        let class = classes::of(&it.get_type())?;
        let Some(Shape::Dataclass(fields)) = class.as_deref().map(|it| &it.shape) else {
            let reference = PyWeakrefReference::new(&it.get_type())?;
            OPAQUE.lock().insert(reference, ());
            return Ok(false);
        };
        for name in fields {
            let Some(value) = it.getattr_opt(name.bind(py))? else { continue };
            let found = self.value(&value)?;
            sets |= found.sets;
            if let Some(replacement) = found.replacement {
                let object = py.get_type::<PyAny>();
                object.call_method1(intern!(py, "__setattr__"), (it, name.bind(py), replacement))?;
            }
        }
        Ok(sets)
    }
}
