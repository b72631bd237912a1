//! The canonical encoding of Python values, which turns the messages, state and responses of Python nodes
//! into plain data.
//!
//! The encoding is compact and has exactly one form for each value, so comparing or hashing the bytes
//! compares or hashes the values. Equality is stricter than Python's `==`: types matter (`1`, `1.0` and
//! `True` differ), and so does the order of a dict, because code can observe both. Code can also
//! observe that two attributes are one list, so the encoding of a state records that too.
mod classes;
mod constants;
pub mod order;
mod read;
mod write;

use std::fmt;
use std::sync::Arc;

pub use classes::{ByClass, Class, Shape, give, given, keep, known, named, remember};
use distlab_sim::Value;
use pyo3::prelude::*;
use pyo3::types::PyType;
pub use read::{DecodeError, new_object};
use serde::de::{self, Deserializer, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Serialize, Serializer};
pub(crate) use write::ALLOWED;
pub use write::{encode_object, stream_object};

/// The serde type name by which the `bridge` module recognizes a [`Plain`].
pub const PLAIN: &str = "distlab::Plain";

/// The maximum nesting depth. It is far above that of any real message, and low enough to prevent a stack
/// overflow.
pub(crate) const MAX_DEPTH: u32 = 100;

/// The maximum length of one encoded value, in bytes.
const MAX_BYTES: usize = 64 << 20;

/// Returns `true` if `class` is a dataclass, a named tuple or an enumeration.
pub(crate) fn is_data_class(class: &Bound<'_, PyType>) -> PyResult<bool> {
    Ok(classes::of(class)?.is_some())
}

/// Returns `value` if its class is exactly `T`. A failed `cast_exact` would make two calls into Python for its error.
#[inline(always)]
fn exactly<'a, 'py, T: pyo3::PyTypeInfo>(value: &'a Bound<'py, PyAny>) -> Option<&'a Bound<'py, T>> {
    if value.is_exact_instance_of::<T>() { value.cast_exact().ok() } else { None }
}

/// An encoded Python value. `None` is the empty encoding.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Plain(Arc<[u8]>);

impl Plain {
    /// Encodes a value. `root` is the name used for it in errors.
    pub fn encode(value: &Bound<'_, PyAny>, root: &str) -> PyResult<Self> {
        write::encode(value, root)
    }

    /// Encodes the state of a node or state machine. A mutable object that occurs several times is encoded once,
    /// and then as aliases, so that it is decoded as one object, and differs from equal copies.
    pub fn encode_state(value: &Bound<'_, PyAny>, root: &str) -> PyResult<Self> {
        write::encode_state(value, root)
    }

    /// Returns `true` if the value is a state in which a mutable object occurs several times.
    pub fn has_aliases(&self) -> bool {
        read::has_aliases(&self.0)
    }

    /// Decodes the value. Each call builds new objects, so results share no mutable state.
    pub fn decode<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        Self::decode_bytes(&self.0, py)
    }

    /// Like [`decode`](Self::decode), for the raw bytes of an encoding.
    pub fn decode_bytes<'py>(bytes: &[u8], py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        read::decode(bytes, py)
    }

    /// Sets the attributes of `object` from the output of [`encode_object`] for an object of the same class.
    pub fn decode_into(&self, object: &Bound<'_, PyAny>) -> PyResult<()> {
        read::decode_into(&self.0, object)
    }

    /// Returns the class of the encoded object as `module:qualname`, if it is an instance of a user's class.
    pub fn class(&self) -> Option<&str> {
        read::class(&self.0)
    }

    /// Returns the kind of a message for traces: `ping` for `("ping", 3)` or `{"ping": 3}`, and `Ping` for
    /// `Ping(3)`.
    pub fn kind(&self) -> &'static str {
        read::kind(&self.0)
    }

    /// Returns the value if it is a string, or the first string of a list or tuple, preferably one that is not avoided.
    pub fn first_text(&self, is_avoided: &dyn Fn(&str) -> bool) -> Option<&str> {
        read::first_text(&self.0, is_avoided)
    }

    /// Converts the value for a history. Types that [`Value`] lacks, such as floats and dicts, become text.
    pub fn value(&self) -> Value {
        read::value(&self.0)
    }

    /// Converts the value for a comparison like Python's `==`, which ignores the order of a dict. A tuple also equals
    /// the list of its items.
    pub fn comparable(&self) -> Value {
        read::comparable(&self.0)
    }

    /// Returns `true` if the value is or contains a list, a dict, a set or an instance of a dataclass.
    pub fn is_mutable(&self) -> bool {
        read::is_mutable(&self.0)
    }

    /// Returns `true` if the value is a string.
    pub fn is_text(&self) -> bool {
        self.0.first() == Some(&read::tag::TEXT)
    }

    /// Returns the items if the value is a list or a tuple.
    pub fn items(&self) -> Option<Vec<Plain>> {
        read::items(&self.0)
    }

    /// Encodes a string.
    pub fn text(it: &str) -> Self {
        write::text(it)
    }

    /// Encodes a tuple of `items`.
    pub fn tuple(items: &[Value]) -> Self {
        write::tuple(items)
    }

    /// Returns the size of the message on the network if it contains a `Content` that is larger than its
    /// encoding, as zeros and generated bytes are. Otherwise returns `None`, which means the serialized size.
    pub fn weight(&self) -> Option<u64> {
        let generated = if self.0.contains(&read::tag::CONTENT) { read::generated_bytes(&self.0) } else { 0 };
        (generated > 0).then(|| generated.saturating_add(self.0.len() as u64))
    }

    /// Returns the bytes of the encoding.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Validates `bytes` as an encoding, and wraps them.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        read::check(bytes)?;
        Ok(Self(bytes.into()))
    }
}

/// Formats the value like Python's `repr`.
impl fmt::Debug for Plain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        read::show(&self.0, f)
    }
}

struct Bytes<'a>(&'a [u8]);

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

/// Serializes as a variant named after the value's kind in human-readable formats (traces, Python), and as
/// raw bytes in files.
impl Serialize for Plain {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_newtype_variant(PLAIN, 0, self.kind(), &Bytes(&self.0))
        } else {
            serializer.serialize_bytes(&self.0)
        }
    }
}

impl<'de> Deserialize<'de> for Plain {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_enum(PLAIN, &[], Encoded)
        } else {
            deserializer.deserialize_byte_buf(Encoded)
        }
    }
}

/// Deserializes either of the two serialized forms of a [`Plain`].
#[derive(Clone, Copy)]
struct Encoded;

impl<'de> de::DeserializeSeed<'de> for Encoded {
    type Value = Plain;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Plain, D::Error> {
        deserializer.deserialize_byte_buf(self)
    }
}

impl<'de> Visitor<'de> for Encoded {
    type Value = Plain;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an encoded Python value")
    }
    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Plain, E> {
        Plain::from_bytes(bytes).map_err(E::custom)
    }
    fn visit_seq<A: de::SeqAccess<'de>>(self, mut items: A) -> Result<Plain, A::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = items.next_element()? {
            bytes.push(byte);
        }
        self.visit_bytes(&bytes)
    }
    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Plain, A::Error> {
        let (_kind, content) = data.variant::<String>()?;
        content.newtype_variant_seed(self)
    }
}
