//! What callers take results for: as in Go, a client that has misunderstood one does not go on.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};

/// The type of a variable that a result is to fit into.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // by their names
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

    /// Whether a value fits. Null fits into anything, and leaves it as it was.
    ///
    /// # Errors
    /// If it does not: what Go says then.
    pub fn take(self, value: &Json) -> Result<(), Arc<str>> {
        match (self, value) {
            (_, Json::Null)
            | (Self::Bool, Json::Bool(_))
            | (Self::Int | Self::Float, Json::Int(_))
            | (Self::Float, Json::Float(_))
            | (Self::Text, Json::Text(_))
            | (Self::List, Json::List(_))
            | (Self::Map, Json::Map(_)) => Ok(()),
            _ => Err(mistaken(value, self == Self::Int, &format!("value of type {}", self.name()))),
        }
    }
}

/// What Go says of a value that does not fit. `whole`: where numbers would, if they were whole.
pub fn mistaken(value: &Json, whole: bool, into: &str) -> Arc<str> {
    let kind = match value {
        Json::Null => "null",
        Json::Bool(_) => "bool",
        Json::Float(_) if whole => {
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
    fn what_does_not_fit_is_said_as_in_go() {
        let map: Json = [("Quo", 0.into())].into();
        for (shape, value) in [(Shape::Int, 56.into()), (Shape::Float, 56.into()), (Shape::Map, map.clone())]
        {
            assert_eq!(shape.take(&value), Ok(()));
        }
        let said = |shape: Shape, value: &Json| shape.take(value).unwrap_err().to_string();
        assert_eq!(
            said(Shape::Text, &56.into()),
            "json: cannot unmarshal number into Go value of type string"
        );
        assert_eq!(said(Shape::Int, &map), "json: cannot unmarshal object into Go value of type int");
        let half = Json::from_text(b"1.5").unwrap();
        assert_eq!(said(Shape::Int, &half), "json: cannot unmarshal number 1.5 into Go value of type int");
    }
}
