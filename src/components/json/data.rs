//! Serde support for [`Json`]: native values in human-readable formats (JSON, Python), and the compact
//! encoding in binary formats.
use std::fmt;
use std::sync::Arc;

use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, Serializer};

use super::{Json, Real};

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            let mut bytes = Vec::new();
            self.write_compact(&mut bytes);
            return serializer.serialize_bytes(&bytes);
        }
        match self {
            Self::Null => serializer.serialize_none(),
            Self::Bool(it) => serializer.serialize_bool(*it),
            Self::Int(it) => serializer.serialize_i64(*it),
            Self::Float(it) => serializer.serialize_f64(it.get()),
            Self::Text(it) => serializer.serialize_str(it),
            Self::List(items) => serializer.collect_seq(items.iter()),
            Self::Map(entries) => {
                serializer.collect_map(entries.iter().map(|(name, value)| (&**name, value)))
            }
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_any(Natural)
        } else {
            deserializer.deserialize_byte_buf(Compact)
        }
    }
}

struct Compact;

impl<'de> Visitor<'de> for Compact {
    type Value = Json;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value in compact form")
    }
    fn visit_bytes<E: de::Error>(self, mut bytes: &[u8]) -> Result<Json, E> {
        Json::read_compact(&mut bytes).map_err(E::custom)
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = items.next_element::<u8>()? {
            bytes.push(byte);
        }
        self.visit_bytes(&bytes)
    }
}

struct Natural;

impl<'de> Visitor<'de> for Natural {
    type Value = Json;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "None, a bool, a number within 64 bits, a string, or a list or a dict with string keys of these",
        )
    }
    fn visit_unit<E: de::Error>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }
    fn visit_none<E: de::Error>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }
    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(self)
    }
    fn visit_bool<E: de::Error>(self, it: bool) -> Result<Json, E> {
        Ok(Json::Bool(it))
    }
    fn visit_i64<E: de::Error>(self, it: i64) -> Result<Json, E> {
        Ok(Json::Int(it))
    }
    fn visit_u64<E: de::Error>(self, it: u64) -> Result<Json, E> {
        i64::try_from(it).map(Json::Int).map_err(|_| E::invalid_value(de::Unexpected::Unsigned(it), &self))
    }
    fn visit_f64<E: de::Error>(self, it: f64) -> Result<Json, E> {
        Real::new(it).map(Json::Float).ok_or_else(|| E::invalid_value(de::Unexpected::Float(it), &self))
    }
    fn visit_str<E: de::Error>(self, it: &str) -> Result<Json, E> {
        Ok(Json::Text(it.into()))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        let mut list = Vec::with_capacity(items.size_hint().unwrap_or(0).min(4096));
        while let Some(item) = items.next_element()? {
            list.push(item);
        }
        Ok(Json::List(list.into()))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Json, A::Error> {
        let mut map = Vec::with_capacity(entries.size_hint().unwrap_or(0).min(4096));
        while let Some(entry) = entries.next_entry::<Arc<str>, Json>()? {
            map.push(entry);
        }
        Ok(Json::Map(map.into()))
    }
}
