//! Python bindings for Dynamo's partitioning strategies.
use distlab_hashing::ring::keys::{BLOCK, Hashing};
use distlab_hashing::ring::{Hash, Keys};
use distlab_hashing::strategies::{Cluster, EqualPartitions, Error, Move, Strategy};
use distlab_py_convert::errors::{class, from_invalid};
use distlab_py_convert::saved;
use distlab_sim::Invalid;
use numpy::{PyArray1, PyArray2, PyArrayMethods};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use super::keys::{Column, with_key};
use crate::hashing::deserialize;

fn to_py_err(error: Error, known: Vec<String>) -> PyErr {
    match error {
        Error::Invalid(it) => from_invalid(it),
        Error::Unknown { name } => class::UnknownNode::new_err((name, known)),
    }
}

/// Returns the loads on `rings` random rings, with one row per ring and one column per node.
#[pyfunction]
#[expect(clippy::too_many_arguments, reason = "mirrors the Python signature")]
pub fn dynamo_loads<'py>(
    py: Python<'py>,
    strategy: u32,
    nodes: u32,
    copies: u32,
    tokens: u32,
    partitions: u32,
    rings: u32,
    seed: u64,
) -> PyResult<Bound<'py, PyArray2<f64>>> {
    let strategy = match strategy {
        1 => Strategy::RandomTokens { tokens },
        2 => Strategy::FixedPartitions { tokens, partitions },
        3 => Strategy::EqualTokens { partitions },
        _ => return Err(from_invalid(Invalid::new("strategy", strategy, "1, 2 or 3"))),
    };
    let cluster = Cluster { nodes, copies };
    strategy.check(cluster).map_err(from_invalid)?;
    if u64::from(rings) * u64::from(nodes) > 1 << 28 {
        return Err(from_invalid(Invalid::new("rings", rings, "at most 2^28 for rings times nodes")));
    }
    let mut all = Vec::with_capacity(rings as usize * nodes as usize);
    for ring in 0..rings {
        let loads = py.detach(|| strategy.loads(cluster, seed, ring));
        all.extend(loads.map_err(from_invalid)?);
        py.check_signals()?;
    }
    PyArray1::from_vec(py, all).reshape([rings as usize, nodes as usize])
}

/// Equal-sized partitions, evenly assigned to nodes (Dynamo's strategy 3).
#[pyclass(frozen, module = "distlab._core")]
pub struct Partitions {
    table: Mutex<EqualPartitions>,
    hash: Hash,
}

/// Partition moves as three columns: partition, previous owner and new owner.
type Moves = (Vec<u32>, Vec<String>, Vec<String>);

fn moves(all: Vec<Move>) -> Moves {
    let mut found = (vec![], vec![], vec![]);
    for it in all {
        found.0.push(it.partition);
        found.1.push(it.from);
        found.2.push(it.to);
    }
    found
}

impl Partitions {
    /// Returns `map(table, partition)` for the partition of each key.
    fn map_partitions<'py, T: Send>(
        &self,
        py: Python<'py>,
        column: &Column<'py>,
        map: impl Fn(&EqualPartitions, u32) -> T + Sync,
    ) -> PyResult<Vec<T>> {
        let table = self.table.lock().clone();
        let hashing = Hashing::of(self.hash);
        let mut found = Vec::with_capacity(column.len());
        let each = |keys: &Keys<'_>, from: usize, to: usize, _: usize| {
            let mut hashes = [0u64; BLOCK];
            for at in (from..to).step_by(BLOCK) {
                let hashes = &mut hashes[..BLOCK.min(to - at)];
                hashing.block(keys, at, hashes)?;
                found.extend(hashes.iter().map(|it| map(&table, table.partition_of(*it))));
            }
            Ok(())
        };
        column.chunks(py, each, from_invalid)?;
        Ok(found)
    }
}

#[pymethods]
impl Partitions {
    /// Assigns the partitions to the nodes at random.
    #[new]
    fn new(nodes: Vec<String>, partitions: u32, copies: u32, hash: &str, seed: u64) -> PyResult<Self> {
        let hash: Hash = hash.parse().map_err(from_invalid)?;
        let table = EqualPartitions::new(nodes, partitions, copies, seed);
        Ok(Self { table: Mutex::new(table.map_err(|it| to_py_err(it, vec![]))?), hash })
    }

    /// Returns an independent copy.
    fn copy(&self) -> Self {
        Self { table: Mutex::new(self.table.lock().clone()), hash: self.hash }
    }

    /// Compares the hash function and the partition table.
    fn __eq__(&self, other: &Self) -> bool {
        let other_table = other.table.lock().clone();
        self.hash == other.hash && *self.table.lock() == other_table
    }

    /// Returns the node names, in index order.
    fn nodes(&self) -> Vec<String> {
        self.table.lock().nodes().to_vec()
    }

    /// Returns the name of the hash function and the replication factor.
    fn settings(&self) -> (&'static str, u32) {
        (self.hash.name(), self.table.lock().copies())
    }

    /// Returns the index of each partition's owner.
    fn owners<'py>(&self, py: Python<'py>) -> Bound<'py, PyArray1<u32>> {
        let owners = self.table.lock().owners().to_vec();
        PyArray1::from_vec(py, owners)
    }

    /// Returns the fraction of the key space that each node replicates.
    fn loads<'py>(&self, py: Python<'py>) -> Bound<'py, PyArray1<f64>> {
        let loads = self.table.lock().loads();
        PyArray1::from_vec(py, loads)
    }

    /// Returns the first `n` distinct owners, starting with that of `partition`.
    fn holders(&self, partition: u32, n: u32) -> Vec<u32> {
        self.table.lock().holders(partition, n)
    }

    /// Returns the weight of each node, which is always 1.
    fn weights(&self) -> Vec<f64> {
        vec![1.0; self.table.lock().nodes().len()]
    }

    /// Returns the memory use in bytes.
    fn size_bytes(&self) -> usize {
        let table = self.table.lock();
        let names: usize = table.nodes().iter().map(|it| size_of::<String>() + it.len()).sum();
        size_of::<EqualPartitions>() + names + 4 * table.owners().len()
    }

    /// Returns the partition of `key`.
    fn partition(&self, key: &Bound<'_, PyAny>) -> PyResult<u32> {
        let hash: Result<u64, Invalid> = with_key(key, |key| Hashing::of(self.hash).one(key))?;
        Ok(self.table.lock().partition_of(hash.map_err(from_invalid)?))
    }

    /// Returns the name of the node that owns `key`.
    fn lookup(&self, key: &Bound<'_, PyAny>) -> PyResult<String> {
        let partition = self.partition(key)?;
        let table = self.table.lock();
        Ok(table.nodes()[table.owners()[partition as usize] as usize].clone())
    }

    /// Returns the partition of each key in a column.
    fn partitions<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i32>>> {
        let found = self.map_partitions(py, &keys, |_, partition| partition as i32)?;
        Ok(PyArray1::from_vec(py, found))
    }

    /// Returns the index of the owner of each key in a column.
    fn lookup_many<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i32>>> {
        let found =
            self.map_partitions(py, &keys, |table, partition| table.owners()[partition as usize] as i32)?;
        Ok(PyArray1::from_vec(py, found))
    }

    /// Returns the number of these keys that each node owns.
    fn count<'py>(&self, py: Python<'py>, keys: Column<'py>) -> PyResult<Bound<'py, PyArray1<i64>>> {
        let owners = self.map_partitions(py, &keys, |table, partition| table.owners()[partition as usize])?;
        let mut counts = vec![0; self.table.lock().nodes().len()];
        for owner in owners {
            counts[owner as usize] += 1;
        }
        Ok(PyArray1::from_vec(py, counts))
    }

    /// Adds a node and returns the partition moves.
    fn join(&self, name: &str) -> PyResult<Moves> {
        let joined = self.table.lock().join(name);
        Ok(moves(joined.map_err(|it| to_py_err(it, self.nodes()))?))
    }

    /// Removes a node and returns the partition moves.
    fn leave(&self, name: &str) -> PyResult<Moves> {
        let left = self.table.lock().leave(name);
        Ok(moves(left.map_err(|it| to_py_err(it, self.nodes()))?))
    }

    /// Serializes the table, for pickling.
    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, "partitions", &(self.table.lock().clone(), self.hash))
    }

    /// Deserializes the result of `save`.
    #[staticmethod]
    fn load(bytes: &[u8]) -> PyResult<Self> {
        let (table, hash) = deserialize::<(EqualPartitions, Hash)>("partitions", bytes)?;
        Ok(Self { table: Mutex::new(table), hash })
    }
}
