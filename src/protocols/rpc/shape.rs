//! The result type that a caller expects. As in Go, a result of another type is a decoding error.
use std::sync::Arc;

use distlab_components::json::{Json, Real};
use distlab_data::{Deserialize, Serialize};

/// The type of the Go variable that receives a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // the variants are named after JSON's types
pub enum Shape {
    Bool,
    Int,
    Float,
    Text,
    List,
    Map,
}

impl Shape {
    const fn name(self) -> &'static str {
        match self {
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Float => "float64",
            Self::Text => "string",
            Self::List => "[]interface {}",
            Self::Map => "map[string]interface {}",
        }
    }

    /// Decodes a value into this type, which turns an integer into a float if a float is expected.
    pub(super) fn decode(self, value: Json) -> Result<Json, Arc<str>> {
        self.check(&value)?;
        Ok(match (self, &value) {
            (Self::Float, Json::Int(it)) => Real::new(*it as f64).map_or(value, Json::Float),
            _ => value,
        })
    }

    /// Checks that a value can be decoded into this type. As in Go, null fits every type.
    ///
    /// # Errors
    /// Go's error message, if the value does not fit.
    pub fn check(self, value: &Json) -> Result<(), Arc<str>> {
        match (self, value) {
            (_, Json::Null)
            | (Self::Bool, Json::Bool(_))
            | (Self::Int | Self::Float, Json::Int(_))
            | (Self::Float, Json::Float(_))
            | (Self::Text, Json::Text(_))
            | (Self::List, Json::List(_))
            | (Self::Map, Json::Map(_)) => Ok(()),
            _ => Err(unmarshal_error(value, self == Self::Int, &format!("value of type {}", self.name()))),
        }
    }
}

/// Returns Go's error message for a value that cannot be decoded into the target `into`. `integer` tells
/// whether that target is an integer.
pub fn unmarshal_error(value: &Json, integer: bool, into: &str) -> Arc<str> {
    let kind = match value {
        Json::Null => "null",
        Json::Bool(_) => "bool",
        Json::Float(_) if integer => {
            return format!("json: cannot unmarshal number {value} into Go {into}").into();
        }
        Json::Int(_) | Json::Float(_) => "number",
        Json::Text(_) => "string",
        Json::List(_) => "array",
        Json::Map(_) => "object",
    };
    format!("json: cannot unmarshal {kind} into Go {into}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mismatches_have_the_error_messages_of_go() {
        let map: Json = [("Quo", 0.into())].into();
        for (shape, value) in [(Shape::Int, 56.into()), (Shape::Float, 56.into()), (Shape::Map, map.clone())]
        {
            assert_eq!(shape.check(&value), Ok(()));
        }
        let message = |shape: Shape, value: &Json| shape.check(value).unwrap_err().to_string();
        assert_eq!(
            message(Shape::Text, &56.into()),
            "json: cannot unmarshal number into Go value of type string"
        );
        assert_eq!(message(Shape::Int, &map), "json: cannot unmarshal object into Go value of type int");
        let half = Json::from_text(b"1.5").unwrap();
        assert_eq!(message(Shape::Int, &half), "json: cannot unmarshal number 1.5 into Go value of type int");
    }
}
