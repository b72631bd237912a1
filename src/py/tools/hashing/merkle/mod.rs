//! Python bindings for Merkle trees, their comparison and their inclusion proofs.
mod read;

use std::sync::Arc;

use distlab_hashing::merkle::{
    Builder, Content, Diff, Encoding, Error, Hash, Key, Order, Proof, Scheme, Shape, Tree,
};
use distlab_py_convert::errors::{bad_value, class, from_invalid};
use distlab_py_convert::saved;
use distlab_sim::Invalid;
use numpy::PyArray1;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList};
use read::{Chunk, Columns, RawColumn, Values, key, key_to_py, keys_to_py, read_keys};

use super::keys::{CHUNK, Column};
use crate::hashing::deserialize;

/// A Merkle tree with copy-on-write sharing: readers take a snapshot, and a writer clones the tree if a
/// snapshot is in use.
///
/// No thread waits for the GIL while it holds the mutex, so locking the mutex with the GIL held cannot
/// deadlock.
#[pyclass(frozen, module = "distlab._core")]
pub struct MerkleTree {
    tree: Mutex<Arc<Tree>>,
}

/// The inclusive lower and exclusive upper key bound of a leaf. `None` means unbounded.
type Bounds<'py> = (Option<Bound<'py, PyAny>>, Option<Bound<'py, PyAny>>);

/// An inclusion proof: the leaf, the pair hashes before and after the key in that leaf, and the sibling
/// hashes from the bottom up.
type ProofParts<'py> = (u32, Bound<'py, PyList>, Bound<'py, PyList>, Bound<'py, PyList>);

fn to_py_err(py: Python<'_>, error: Error) -> PyErr {
    match error {
        Error::Invalid(it) => from_invalid(it),
        Error::Missing => class::MissingKey::new_err(py.None()),
        Error::Mismatch { what, ours, theirs } => class::TreeMismatch::new_err((what, ours, theirs)),
        Error::Outside { key, position, first, last } => match key_to_py(py, &key) {
            Ok(key) => {
                let allowed =
                    format!("a key from position {first} to {last} of the ring; it is at {position}");
                bad_value("key", &key, allowed)
            }
            Err(error) => error,
        },
    }
}

/// Like [`to_py_err`], but includes `key` in a `MissingKey` exception.
fn to_py_err_with_key(error: Error, key: &Bound<'_, PyAny>) -> PyErr {
    match error {
        Error::Missing => class::MissingKey::new_err(key.clone().unbind()),
        other => to_py_err(key.py(), other),
    }
}

fn single_key(item: &Bound<'_, PyAny>) -> PyResult<Key> {
    key(item, &|| "key".to_owned())
}

impl MerkleTree {
    fn of(py: Python<'_>, scheme: Result<Scheme, Invalid>, shape: Result<Shape, Invalid>) -> PyResult<Self> {
        let tree = scheme.and_then(|scheme| py.detach(|| Tree::new(scheme, shape?)));
        Ok(Self { tree: Mutex::new(Arc::new(tree.map_err(from_invalid)?)) })
    }

    fn snapshot(&self) -> Arc<Tree> {
        Arc::clone(&self.tree.lock())
    }

    fn change<T>(&self, change: impl FnOnce(&mut Tree) -> Result<T, Error>) -> Result<T, Error> {
        change(Arc::make_mut(&mut self.tree.lock()))
    }
}

#[pymethods]
impl MerkleTree {
    /// Returns an empty tree with the same scheme and shape.
    fn like(&self, py: Python<'_>) -> PyResult<Self> {
        let tree = self.snapshot();
        Self::of(py, Ok(*tree.scheme()), Ok(tree.shape().clone()))
    }

    /// Returns an independent copy.
    fn copy(&self) -> Self {
        Self { tree: Mutex::new(self.snapshot()) }
    }

    /// Returns whether both trees have the same scheme, shape and root hash.
    fn __eq__(&self, other: &Self) -> bool {
        let (ours, theirs) = (self.snapshot(), other.snapshot());
        ours.comparable(&theirs).is_ok() && ours.root() == theirs.root()
    }

    /// Inserts or replaces many pairs. If any pair is invalid, the tree is unchanged.
    fn update<'py>(&self, py: Python<'py>, keys: RawColumn<'py>, values: RawColumn<'py>) -> PyResult<()> {
        let columns = Columns::new(&keys, &values)?;
        let (count, others) = columns.lengths();
        if count != others {
            let wrong = Invalid::new("values", format!("{others} values"), "one for every key");
            return Err(from_invalid(wrong));
        }
        let base = self.snapshot();
        let mut builder = Builder::new(*base.scheme(), base.shape()).map_err(from_invalid)?;
        builder.reserve(count);
        let mut chunk = Chunk::default();
        for from in (0..count).step_by(CHUNK) {
            columns.read(from, count.min(from + CHUNK), &mut chunk)?;
            let (keys, values) = (&mut chunk.keys, &chunk.values);
            let push = || keys.drain(..).zip(values.iter()).try_for_each(|(key, it)| builder.push(key, it));
            py.detach(push).map_err(|it| to_py_err(py, it))?;
            py.check_signals()?;
        }
        let pairs = builder.finish();
        if !base.is_empty() {
            drop(base); // Release the snapshot, so that `make_mut` does not clone the tree.
            py.detach(|| Arc::make_mut(&mut self.tree.lock()).extend(pairs));
            return Ok(());
        }
        // Build a separate tree: checking for Ctrl-C takes the GIL, which must not happen while the mutex is
        // held.
        let mut interrupted = Ok(());
        let built = py.detach(|| {
            let mut fresh = (*base).clone();
            let mut keep_going = || {
                interrupted = Python::attach(|py| py.check_signals());
                interrupted.is_ok()
            };
            fresh.extend_while(pairs, &mut keep_going).then_some(fresh)
        });
        interrupted?;
        if let Some(fresh) = built {
            drop(base);
            py.detach(|| {
                let mut tree = self.tree.lock();
                if tree.is_empty() {
                    *tree = Arc::new(fresh);
                } else {
                    // Another thread inserted pairs in the meantime.
                    Arc::make_mut(&mut tree).extend(fresh.into_pairs());
                }
            });
        }
        Ok(())
    }

    /// Inserts or replaces a pair. Returns whether the key is new.
    fn put(&self, key: &Bound<'_, PyAny>, value: &Bound<'_, PyAny>) -> PyResult<bool> {
        let found = single_key(key)?;
        let mut values = Values::default();
        values.read(value, &|| "value".to_owned())?;
        let value = values.iter().next().unwrap_or_else(|| b"".as_slice().into());
        self.change(|tree| tree.put(found, value)).map_err(|it| to_py_err(key.py(), it))
    }

    /// Like `put`, but takes the precomputed hash of the key-value pair instead of the value.
    fn put_hash(&self, key: &Bound<'_, PyAny>, hash: &[u8]) -> PyResult<bool> {
        let found = single_key(key)?;
        self.change(|tree| tree.put_hash(found, hash)).map_err(|it| to_py_err(key.py(), it))
    }

    /// Removes the pair stored under `key`.
    fn delete(&self, key: &Bound<'_, PyAny>) -> PyResult<()> {
        let found = single_key(key)?;
        self.change(|tree| tree.delete(found)).map_err(|it| to_py_err_with_key(it, key))
    }

    /// Returns the hash of the pair stored under `key`, or `None` if the key is absent.
    fn pair_hash<'py>(&self, key: &Bound<'py, PyAny>) -> PyResult<Option<Bound<'py, PyBytes>>> {
        let tree = self.snapshot();
        match tree.pair(&single_key(key)?) {
            Ok(found) => Ok(found.map(|it| PyBytes::new(key.py(), it))),
            Err(Error::Outside { .. }) => Ok(None),
            Err(it) => Err(to_py_err(key.py(), it)),
        }
    }

    /// Returns the index of the leaf that `key` maps to.
    fn leaf_of(&self, key: &Bound<'_, PyAny>) -> PyResult<u32> {
        let tree = self.snapshot();
        tree.shape().leaf_of(&single_key(key)?).map_err(|it| to_py_err(key.py(), it))
    }

    /// Returns the number of pairs.
    fn __len__(&self) -> usize {
        self.snapshot().len()
    }

    /// Returns the hash of a node, or `None` if there is no such node.
    fn node<'py>(&self, py: Python<'py>, level: usize, index: usize) -> Option<Bound<'py, PyBytes>> {
        self.snapshot().node(level, index).map(|it| PyBytes::new(py, it))
    }

    /// Returns `(hash function, encoding, bytes per pair hash, order, depth, memory use in bytes)`.
    fn settings(&self) -> (&'static str, &'static str, usize, &'static str, u32, u64) {
        let tree = self.snapshot();
        let (scheme, shape) = (tree.scheme(), tree.shape());
        let kind = (scheme.hash.name(), scheme.encoding.name(), scheme.width);
        (kind.0, kind.1, kind.2, shape.order().name(), shape.depth(), tree.size_bytes())
    }

    /// Returns the ring range that the tree covers as `(hash function, bits, first, last)`, or `None` if the
    /// leaves are ordered by key.
    fn ring(&self) -> Option<(&'static str, u32, u128, u128)> {
        match *self.snapshot().shape().order() {
            Order::Hashed { hash, bits, first, last } => Some((hash.name(), bits, first, last)),
            Order::Sorted { .. } => None,
        }
    }

    /// Returns the first and last ring position of a leaf. Returns `None` if it covers no positions or the
    /// leaves are ordered by key.
    fn positions(&self, leaf: u32) -> Option<(u128, u128)> {
        self.snapshot().shape().positions(leaf)
    }

    /// Returns the key bounds of a leaf. Returns `None` for a padding leaf, or if the leaves are ordered by
    /// hash.
    fn bounds<'py>(&self, py: Python<'py>, leaf: u32) -> PyResult<Option<Bounds<'py>>> {
        let tree = self.snapshot();
        let Some((from, to)) = tree.shape().bounds(leaf) else { return Ok(None) };
        let shown = |it: Option<&Key>| it.map(|it| key_to_py(py, it)).transpose();
        Ok(Some((shown(from)?, shown(to)?)))
    }

    /// Returns the keys in the leaves `first..end`.
    fn keys<'py>(&self, py: Python<'py>, first: u32, end: u32) -> PyResult<Bound<'py, PyList>> {
        let tree = self.snapshot();
        let keys: Vec<_> = tree.keys(first, end).map(|(it, _)| key_to_py(py, it)).collect::<PyResult<_>>()?;
        PyList::new(py, keys)
    }

    /// Compares this tree with `other`, and returns the differences and the message costs as a dict.
    fn diff<'py>(&self, py: Python<'py>, other: &Self) -> PyResult<Bound<'py, PyDict>> {
        let (ours, theirs) = (self.snapshot(), other.snapshot());
        let diff = py.detach(|| ours.diff(&theirs)).map_err(|it| to_py_err(py, it))?;
        describe(py, &diff)
    }

    /// Returns an inclusion proof for `key`.
    fn proof<'py>(&self, key: &Bound<'py, PyAny>) -> PyResult<ProofParts<'py>> {
        let proof = self.snapshot().proof(&single_key(key)?).map_err(|it| to_py_err_with_key(it, key))?;
        let all =
            |hashes: &[Vec<u8>]| PyList::new(key.py(), hashes.iter().map(|it| PyBytes::new(key.py(), it)));
        Ok((proof.leaf, all(&proof.before)?, all(&proof.after)?, all(&proof.siblings)?))
    }

    /// Serializes the tree, for pickling.
    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, "tree", &*self.snapshot())
    }

    /// Deserializes the result of `save`.
    #[staticmethod]
    fn load(py: Python<'_>, bytes: &[u8]) -> PyResult<Self> {
        let tree: Tree = py.detach(|| deserialize("tree", bytes))?;
        Ok(Self { tree: Mutex::new(Arc::new(tree)) })
    }
}

fn describe<'py>(py: Python<'py>, diff: &Diff) -> PyResult<Bound<'py, PyDict>> {
    let found = PyDict::new(py);
    found.set_item("missing_here", keys_to_py(py, &diff.missing_here)?)?;
    found.set_item("missing_there", keys_to_py(py, &diff.missing_there)?)?;
    found.set_item("different", keys_to_py(py, &diff.different)?)?;
    found.set_item("leaves", PyArray1::from_slice(py, &diff.leaves))?;
    let levels = PyArray1::from_iter(py, diff.compared.iter().map(|it| it.level));
    let indices = PyArray1::from_iter(py, diff.compared.iter().map(|it| it.index));
    let differs = PyArray1::from_iter(py, diff.compared.iter().map(|it| it.differs));
    found.set_item("compared", (levels, indices, differs))?;
    let messages = diff.messages.iter().map(|it| {
        let (content, level) = match it.content {
            Content::Hashes(level) => ("hashes", Some(level)),
            Content::Keys => ("keys", None),
            Content::Verdict => ("verdict", None),
        };
        (content, level, it.is_answer, it.hashes, it.keys, it.bytes)
    });
    found.set_item("messages", messages.collect::<Vec<_>>())?;
    found.set_item("scan", (diff.scan.hashes, diff.scan.bytes, diff.scan.copy_bytes))?;
    Ok(found)
}

fn parsed<T: std::str::FromStr<Err = Invalid>>(text: &str) -> PyResult<T> {
    text.parse().map_err(from_invalid)
}

fn scheme(hash: &str, encoding: &str) -> PyResult<Result<Scheme, Invalid>> {
    Ok(Scheme::new(parsed(hash)?, parsed(encoding)?))
}

/// Creates an empty tree over the ring positions from `first` clockwise to `last`.
#[pyfunction]
#[pyo3(signature = (hash, encoding, leaves, ring_hash, bits, first, last))]
#[expect(clippy::too_many_arguments, reason = "mirrors the Python constructor")]
pub fn merkle_hashed(
    py: Python<'_>,
    hash: &str,
    encoding: &str,
    leaves: u64,
    ring_hash: &str,
    bits: u32,
    first: u128,
    last: u128,
) -> PyResult<MerkleTree> {
    let shape = Shape::hashed(leaves, parsed(ring_hash)?, bits, first, last);
    MerkleTree::of(py, scheme(hash, encoding)?, shape)
}

fn all_keys(list: &Bound<'_, PyList>, parameter: &str) -> PyResult<Vec<Key>> {
    list.iter().enumerate().map(|(i, it)| key(&it, &|| format!("{parameter}[{i}]"))).collect()
}

/// Creates an empty tree whose leaves are key ranges divided at `splits`. If `width` is given, the tree uses
/// no hash function: it takes precomputed pair hashes of that many bytes, and combines them by concatenation.
#[pyfunction]
#[pyo3(signature = (hash, encoding, splits, width = None))]
pub fn merkle_sorted(
    py: Python<'_>,
    hash: &str,
    encoding: &str,
    splits: &Bound<'_, PyList>,
    width: Option<usize>,
) -> PyResult<MerkleTree> {
    let shape = Shape::sorted(all_keys(splits, "splits")?);
    let scheme = match width {
        Some(width) => Scheme::concatenation(width),
        None => scheme(hash, encoding)?,
    };
    MerkleTree::of(py, scheme, shape)
}

/// Returns the split keys that divide `keys` evenly among `leaves` leaves. By default, each key gets its own
/// leaf.
#[pyfunction]
#[pyo3(signature = (keys, leaves = None))]
pub fn merkle_splits<'py>(
    py: Python<'py>,
    keys: RawColumn<'py>,
    leaves: Option<u64>,
) -> PyResult<Bound<'py, PyList>> {
    let column = Column::new(&keys.0, &keys.1, keys.2)?;
    let mut all = Vec::new();
    read_keys(&column, 0, column.len(), &mut all)?;
    let leaves = leaves.unwrap_or((all.len() as u64).max(1));
    let shape = py.detach(|| Shape::quantiles(all, leaves)).map_err(from_invalid)?;
    match shape.order() {
        Order::Sorted { splits } => keys_to_py(py, splits),
        Order::Hashed { .. } => Ok(PyList::empty(py)),
    }
}

/// Returns the ring positions of `keys`: an array for rings of up to 64 bits, and a list for wider ones.
#[pyfunction]
pub fn merkle_positions<'py>(
    py: Python<'py>,
    hash: &str,
    bits: u32,
    keys: RawColumn<'py>,
) -> PyResult<Bound<'py, PyAny>> {
    use distlab_hashing::merkle::shape::position;
    let hash = parsed(hash)?;
    let column = Column::new(&keys.0, &keys.1, keys.2)?;
    let (mut chunk, mut all) = (Vec::new(), Vec::with_capacity(column.len()));
    for from in (0..column.len()).step_by(CHUNK) {
        read_keys(&column, from, column.len().min(from + CHUNK), &mut chunk)?;
        for key in &chunk {
            all.push(position(hash, bits, key).map_err(from_invalid)?);
        }
        py.check_signals()?;
    }
    if bits > 64 {
        return Ok(PyList::new(py, all)?.into_any());
    }
    Ok(PyArray1::from_iter(py, all.into_iter().map(|it| it as u64)).into_any())
}

/// Verifies an inclusion proof against `root`, given either the key and value or the hash of the pair.
#[pyfunction]
#[pyo3(signature = (kind, leaf, before, after, siblings, root, key, value = None, hash = None))]
#[expect(clippy::too_many_arguments, reason = "Python passes the proof field by field")]
pub fn merkle_verify(
    kind: (String, String, usize),
    leaf: u32,
    before: Vec<Vec<u8>>,
    after: Vec<Vec<u8>>,
    siblings: Vec<Vec<u8>>,
    root: &[u8],
    key: &Bound<'_, PyAny>,
    value: Option<&Bound<'_, PyAny>>,
    hash: Option<&[u8]>,
) -> PyResult<bool> {
    let function: Hash = parsed(&kind.0)?;
    let encoding: Encoding = parsed(&kind.1)?;
    let scheme = match function {
        Hash::Concatenation => Scheme::concatenation(kind.2),
        _ => Scheme::new(function, encoding),
    };
    let scheme = scheme.map_err(from_invalid)?;
    let proof = Proof { scheme, leaf, before, after, siblings };
    if let Some(hash) = hash {
        return Ok(proof.verify_hash(root, hash));
    }
    let Some(value) = value else { return Ok(false) };
    let key = single_key(key)?;
    let mut values = Values::default();
    values.read(value, &|| "value".to_owned())?;
    // A concatenation tree has no hash function, so it cannot verify a value.
    let can_hash = function != Hash::Concatenation;
    Ok(can_hash && values.iter().next().is_some_and(|it| proof.verify(root, &key, it)))
}
