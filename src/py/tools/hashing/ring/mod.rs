//! Python bindings for the algorithms that assign keys to servers.
pub mod build;
pub mod plan;

use std::sync::Arc;

use distlab_hashing::ring::{BoundedRing, Error, HashRing, Key, Keys, Placement as _, Scheme, Tally};
use distlab_py_convert::errors::{class, from_invalid};
use distlab_py_convert::saved;
use distlab_sim::Invalid;
use numpy::{PyArray1, PyArray2, PyArrayMethods};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use super::keys::{Column, with_key};
use crate::hashing::deserialize;

/// A one-dimensional numpy array.
type Numbers<'py, T> = Bound<'py, PyArray1<T>>;

/// A placement of any kind, with copy-on-write sharing: readers take a snapshot, and a writer works on a
/// clone.
#[pyclass(frozen, module = "distlab._core")]
pub struct Placement {
    scheme: Mutex<Arc<Scheme>>,
    write_lock: Mutex<()>,
}

impl Placement {
    fn of(scheme: Scheme) -> Self {
        Self { scheme: Mutex::new(Arc::new(scheme)), write_lock: Mutex::new(()) }
    }

    fn snapshot(&self) -> Arc<Scheme> {
        Arc::clone(&self.scheme.lock())
    }

    /// Applies `change` to a clone, and installs the clone if it succeeds.
    ///
    /// The GIL is released before waiting for other writers, because they may need it.
    fn change<T: Send>(
        &self,
        py: Python<'_>,
        change: impl FnOnce(&mut Scheme) -> Result<T, Error> + Send,
    ) -> PyResult<T> {
        let change = || {
            let _guard = self.write_lock.lock();
            let mut scheme = self.snapshot();
            let done = change(Arc::make_mut(&mut scheme))?;
            *self.scheme.lock() = scheme;
            Ok(done)
        };
        py.detach(change).map_err(to_py_err)
    }

    /// Applies a short `change` in place. If `change` fails, it must do so before it modifies anything.
    fn change_in_place<T: Send>(
        &self,
        py: Python<'_>,
        change: impl FnOnce(&mut Scheme) -> Result<T, Error> + Send,
    ) -> PyResult<T> {
        let change = || {
            let _guard = self.write_lock.lock();
            change(Arc::make_mut(&mut self.scheme.lock()))
        };
        py.detach(change).map_err(to_py_err)
    }

    /// Compare-and-swap: installs `new` and returns `true` if the current scheme is still `old`.
    fn compare_and_swap(&self, py: Python<'_>, old: &Arc<Scheme>, new: Scheme) -> bool {
        py.detach(|| {
            let _guard = self.write_lock.lock();
            let mut scheme = self.scheme.lock();
            let same = Arc::ptr_eq(old, &scheme);
            if same {
                *scheme = Arc::new(new);
            }
            same
        })
    }
}

/// Converts a placement error to a Python exception.
pub fn to_py_err(error: Error) -> PyErr {
    match error {
        Error::Invalid(it) => from_invalid(it),
        Error::Unknown { name, known } => class::UnknownNode::new_err((name, known)),
    }
}

fn ring(scheme: &Scheme) -> Result<&HashRing, Error> {
    scheme.ring().ok_or_else(|| unsupported(scheme, "a ring"))
}

/// Returns the number of hashes per lookup, which grows with the number of servers for rendezvous hashing.
fn steps_per_key(scheme: &Scheme) -> usize {
    if matches!(scheme, Scheme::Rendezvous(_)) { scheme.placement().servers().len() } else { 1 }
}

fn bounded(scheme: &mut Scheme) -> Result<&mut BoundedRing, Error> {
    match scheme {
        Scheme::Bounded(it) => Ok(it),
        _ => Err(unsupported(scheme, "a ring with bounded loads")),
    }
}

/// Returns the error for an operation that the scheme does not support. The Python classes never trigger it.
fn unsupported(_: &Scheme, allowed: &'static str) -> Error {
    Invalid::new("placement", "of another kind", allowed).into()
}

#[pymethods]
impl Placement {
    /// Returns the server names, in index order.
    fn nodes(&self) -> Vec<String> {
        self.snapshot().placement().servers().all().iter().map(|it| it.name.clone()).collect()
    }

    /// Returns the number of servers.
    fn node_count(&self) -> usize {
        self.snapshot().placement().servers().len()
    }

    /// Returns the weight of each server.
    fn weights(&self) -> Vec<f64> {
        self.snapshot().placement().servers().all().iter().map(|it| it.weight).collect()
    }

    /// Returns the rack of each server.
    fn racks(&self) -> Vec<Option<String>> {
        self.snapshot().placement().servers().all().iter().map(|it| it.rack.clone()).collect()
    }

    /// Returns the memory use in bytes.
    fn size_bytes(&self) -> usize {
        self.snapshot().placement().size_bytes()
    }

    /// Returns the name of the server that owns `key`.
    fn lookup(&self, key: &Bound<'_, PyAny>) -> PyResult<String> {
        let scheme = self.snapshot();
        let placement = scheme.placement();
        let mut out = [0];
        with_key(key, |key| placement.assign(&Keys::Mixed(&[key]), 0, &mut Tally::default(), &mut out))?
            .map_err(from_invalid)?;
        Ok(placement.servers().all()[out[0] as usize].name.clone())
    }

    /// Returns the server index of each key in a column.
    fn lookup_many<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i32>>> {
        let scheme = self.snapshot();
        let found = PyArray1::<i32>::zeros(py, keys.len(), false);
        let mut write = found.try_readwrite()?;
        let out = write.as_slice_mut()?;
        let mut tally = Tally::of(keys.len());
        let assign = |keys: &Keys<'_>, from: usize, to: usize, at: usize| {
            scheme.placement().assign(keys, from, &mut tally, &mut out[at..at + to - from])
        };
        keys.costly_chunks(py, steps_per_key(&scheme), assign, from_invalid)?;
        drop(write);
        Ok(found)
    }

    /// Returns the number of these keys that each server owns.
    fn count<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i64>>> {
        let scheme = self.snapshot();
        let mut counts = vec![0i64; scheme.placement().servers().len()];
        let mut found = Vec::new();
        let mut tally = Tally::of(keys.len());
        let assign = |keys: &Keys<'_>, from: usize, to: usize, _: usize| {
            found.resize(to - from, 0);
            scheme.placement().assign(keys, from, &mut tally, &mut found)?;
            found.iter().for_each(|it| counts[*it as usize] += 1);
            Ok(())
        };
        keys.costly_chunks(py, steps_per_key(&scheme), assign, from_invalid)?;
        Ok(PyArray1::from_vec(py, counts))
    }

    /// Returns the names of the first `n` distinct servers clockwise from `key`.
    fn preference_list(&self, key: &Bound<'_, PyAny>, n: usize, racks_apart: bool) -> PyResult<Vec<String>> {
        let scheme = self.snapshot();
        let ring = ring(&scheme).map_err(to_py_err)?;
        let list = with_key(key, |key| ring.preference(key, n, racks_apart))?.map_err(to_py_err)?;
        Ok(list.iter().map(|it| ring.servers().all()[*it as usize].name.clone()).collect())
    }

    /// Returns the preference lists of a column of keys, with one row of server indices per key.
    fn preference_lists<'py>(
        &self,
        py: Python<'py>,
        keys: Column<'py>,
        n: usize,
        racks_apart: bool,
    ) -> PyResult<Bound<'py, PyArray2<i32>>> {
        let scheme = self.snapshot();
        let ring = ring(&scheme).map_err(to_py_err)?;
        let walk = ring.walk(n, racks_apart).map_err(to_py_err)?;
        let found = PyArray2::<i32>::zeros(py, [keys.len(), n], false);
        let mut write = found.try_readwrite()?;
        let out = write.as_slice_mut()?;
        let assign = |keys: &Keys<'_>, from: usize, to: usize, at: usize| {
            ring.preferences(keys, from, &walk, &mut out[at * n..(at + to - from) * n])
        };
        keys.costly_chunks(py, n, assign, from_invalid)?;
        drop(write);
        Ok(found)
    }

    /// Adds servers.
    fn add(
        &self,
        py: Python<'_>,
        names: Vec<String>,
        weights: Vec<f64>,
        racks: Vec<Option<String>>,
    ) -> PyResult<()> {
        let more = build::servers(names, weights, racks);
        self.change(py, |scheme| scheme.placement_mut().add(more))
    }

    /// Adds servers with explicit tokens to a ring.
    fn add_given(
        &self,
        py: Python<'_>,
        names: Vec<String>,
        weights: Vec<f64>,
        racks: Vec<Option<String>>,
        tokens: Vec<Vec<u128>>,
    ) -> PyResult<()> {
        let more = build::servers(names, weights, racks);
        self.change(py, |scheme| match scheme {
            Scheme::Ring(it) => it.add_given(more, tokens),
            _ => Err(unsupported(scheme, "a ring")),
        })
    }

    /// Removes the named servers.
    fn remove(&self, py: Python<'_>, names: Vec<String>) -> PyResult<()> {
        self.change(py, |scheme| scheme.placement_mut().remove(&names))
    }

    /// Changes the weight of a server.
    fn reweight(&self, py: Python<'_>, name: &str, weight: f64) -> PyResult<()> {
        self.change(py, |scheme| scheme.placement_mut().reweight(name, weight))
    }

    /// Returns the positions and server indices of all virtual nodes, in clockwise order.
    fn points(&self) -> PyResult<(Vec<u128>, Vec<u32>)> {
        let scheme = self.snapshot();
        Ok(ring(&scheme).map_err(to_py_err)?.points().into_iter().unzip())
    }

    /// Returns the ring's ranges as three columns: first position, last position and server index.
    fn ranges(&self) -> PyResult<(Vec<u128>, Vec<u128>, Vec<u32>)> {
        let scheme = self.snapshot();
        let ranges = ring(&scheme).map_err(to_py_err)?.ranges();
        let bounds: (Vec<_>, Vec<_>) = ranges.iter().map(|it| (it.first, it.last)).unzip();
        Ok((bounds.0, bounds.1, ranges.iter().map(|it| it.owner).collect()))
    }

    /// Returns the fraction of the ring that each server owns.
    fn shares<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyArray1<f64>>> {
        let scheme = self.snapshot();
        Ok(PyArray1::from_vec(py, ring(&scheme).map_err(to_py_err)?.shares()))
    }

    /// Returns the ring's `(bits, hash function, vnodes, token rule)`.
    fn ring_settings(&self) -> PyResult<(u32, &'static str, u32, &'static str)> {
        let scheme = self.snapshot();
        let settings = ring(&scheme).map_err(to_py_err)?.settings();
        Ok((settings.bits, settings.hash.name(), settings.vnodes, build::name(settings.rule)))
    }

    /// Returns the ring position of `key`.
    fn position(&self, key: &Bound<'_, PyAny>) -> PyResult<u128> {
        let scheme = self.snapshot();
        let ring = ring(&scheme).map_err(to_py_err)?;
        with_key(key, |key| ring.position(key))?.map_err(from_invalid)
    }

    /// Returns the tokens of one server, in the order in which they were assigned.
    fn tokens(&self, name: &str) -> PyResult<Vec<u128>> {
        let scheme = self.snapshot();
        let ring = ring(&scheme).map_err(to_py_err)?;
        let number = ring.servers().number(name).map_err(to_py_err)?;
        Ok(ring.tokens()[number].clone())
    }

    /// Returns the server index of each entry of a Maglev table or random table.
    fn table<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyArray1<i32>>> {
        let scheme = self.snapshot();
        let table = match &*scheme {
            Scheme::Maglev(it) => it.table(),
            Scheme::RandomTable(it) => it.table(),
            it => return Err(to_py_err(unsupported(it, "a table"))),
        };
        Ok(PyArray1::from_iter(py, table.iter().map(|it| *it as i32)))
    }

    /// Returns the boundaries and owners of the text ranges, followed by those of the integer ranges.
    #[allow(clippy::type_complexity)]
    fn boundaries<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Vec<Bound<'py, PyBytes>>, Vec<u32>, Vec<i128>, Vec<u32>)> {
        let scheme = self.snapshot();
        let Scheme::Alphabet(it) = &*scheme else {
            return Err(to_py_err(unsupported(&scheme, "ranges")));
        };
        let ((texts, text_owners), (integers, owners)) = (it.texts(), it.integers());
        let texts = texts.iter().map(|it| PyBytes::new(py, it)).collect();
        Ok((texts, text_owners.to_vec(), integers.to_vec(), owners.to_vec()))
    }

    /// Stores a key on a ring with bounded loads, and returns the name of its server.
    fn place(&self, py: Python<'_>, key: &Bound<'_, PyAny>) -> PyResult<String> {
        let place = |key: Key<'_>, scheme: &mut Scheme| {
            let ring = bounded(scheme)?;
            ring.place(key).map(|it| ring.servers().all()[it as usize].name.clone())
        };
        with_key(key, |key| self.change_in_place(py, |scheme| place(key, scheme)))?
    }

    /// Stores a column of keys atomically, and returns their server indices.
    fn place_many<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i32>>> {
        loop {
            let old = self.snapshot();
            let mut scheme = (*old).clone();
            let mut found = Vec::with_capacity(keys.len());
            let place = |keys: &Keys<'_>, from: usize, to: usize, _: usize| {
                let ring = bounded(&mut scheme)?;
                let mut done = Ok(());
                keys.visit(from, to - from, |key| match ring.place(key) {
                    Ok(it) => found.push(it as i32),
                    Err(it) => done = Err(it),
                });
                done
            };
            keys.chunks(py, place, to_py_err)?;
            if self.compare_and_swap(py, &old, scheme) {
                return Ok(PyArray1::from_vec(py, found));
            }
        }
    }

    /// Removes a stored key, and returns the number of other keys that moved.
    fn release(&self, py: Python<'_>, key: &Bound<'_, PyAny>) -> PyResult<usize> {
        with_key(key, |key| {
            self.change_in_place(py, |scheme| bounded(scheme)?.release(key).map_err(Error::from))
        })?
    }

    /// Returns each server's load, each server's capacity for `keys` keys (by default, the stored number),
    /// and epsilon.
    fn bounds<'py>(
        &self,
        py: Python<'py>,
        keys: Option<u64>,
    ) -> PyResult<(Numbers<'py, i64>, Numbers<'py, i64>, f64)> {
        let scheme = self.snapshot();
        let Scheme::Bounded(it) = &*scheme else {
            return Err(to_py_err(unsupported(&scheme, "bounded loads")));
        };
        let column = |of: Vec<u64>| PyArray1::from_iter(py, of.into_iter().map(|it| it as i64));
        Ok((column(it.loads()), column(it.room(keys.unwrap_or(it.len() as u64))), it.epsilon()))
    }

    /// Returns an independent copy.
    fn copy(&self) -> Self {
        Self { scheme: Mutex::new(self.snapshot()), write_lock: Mutex::new(()) }
    }

    fn __eq__(&self, other: &Self) -> bool {
        let (a, b) = (self.snapshot(), other.snapshot());
        Arc::ptr_eq(&a, &b) || a == b
    }

    /// Serializes the placement, for pickling.
    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, "placement", &*self.snapshot())
    }

    /// Deserializes the result of `save`.
    #[staticmethod]
    fn load(bytes: &[u8]) -> PyResult<Self> {
        deserialize("placement", bytes).map(Self::of)
    }
}
