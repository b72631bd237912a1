//! Opens pickled placements and trees, if the tables that they rebuild fit into memory.
use distlab_data::Deserialize;
use distlab_hashing::merkle::{self, Shape, Tree};
use distlab_hashing::ring::Scheme;
use distlab_py_convert::errors::class::{OutOfMemory, SerializationError};
use distlab_py_convert::saved;
use pyo3::prelude::*;
use serde::de::{DeserializeOwned, IgnoredAny};

/// The peak bytes for each virtual node of a ring, and for each pair of a tree.
const TOKEN_BYTES: usize = 130;
const PAIR_BYTES: usize = 250;

/// The variants of [`Scheme`] whose tables are not stored.
#[derive(Deserialize)]
enum PlacementOutline {
    Ring(RingOutline),
    Bounded { ring: RingOutline },
    Maglev { size: u32 },
}

#[derive(Deserialize)]
struct RingOutline {
    tokens: Vec<Vec<IgnoredAny>>,
}

#[derive(Deserialize)]
struct TreeOutline {
    scheme: merkle::Scheme,
    shape: Shape,
    pairs: Vec<IgnoredAny>,
}

fn placement_bytes(outline: PlacementOutline) -> usize {
    match outline {
        PlacementOutline::Ring(ring) | PlacementOutline::Bounded { ring } => {
            ring.tokens.iter().map(Vec::len).sum::<usize>().saturating_mul(TOKEN_BYTES)
        }
        PlacementOutline::Maglev { size } => (size as usize).saturating_mul(size_of::<u32>()),
    }
}

fn tree_bytes(TreeOutline { scheme, shape, pairs }: TreeOutline) -> usize {
    let (Ok(scheme), Ok(shape)) = (scheme.checked(), shape.checked()) else { return 0 };
    let nodes = shape.leaves().saturating_mul(2);
    nodes.saturating_mul(scheme.width_at(0)).saturating_add(pairs.len().saturating_mul(PAIR_BYTES))
}

pub fn placement(bytes: &[u8]) -> PyResult<Scheme> {
    deserialize("placement", bytes, |body| saved::require_tables(body, placement_bytes))
}

pub fn tree(bytes: &[u8]) -> PyResult<Tree> {
    deserialize("tree", bytes, |body| saved::require_tables(body, tree_bytes))
}

/// Deserializes a pickled value, if its body passes `require`. Corrupt data raises [`SerializationError`].
pub fn deserialize<T: DeserializeOwned>(
    kind: &str,
    bytes: &[u8],
    require: fn(&[u8]) -> PyResult<()>,
) -> PyResult<T> {
    let value = saved::body(kind, bytes).and_then(|body| {
        require(&body)?;
        saved::load_body(kind, bytes, &body)
    });
    value.map_err(|error| {
        if Python::attach(|py| error.is_instance_of::<OutOfMemory>(py)) {
            return error;
        }
        SerializationError::new_err((kind.to_owned(), None::<()>, "", error.to_string()))
    })
}
