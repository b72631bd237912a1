//! Round-trip tests for all of serde's data model, and tests of schema evolution.
use std::collections::BTreeMap;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Shape {
    Point,
    Circle(u32),
    Line(i64, Option<Option<()>>),
    Box { width: u128, height: Option<Box<Shape>> },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Wrapped(Vec<Shape>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct All {
    small: u8,
    low: i128,
    number: f64,
    letter: char,
    text: String,
    pair: (bool, [u16; 3]),
    nothing: (),
    shapes: Wrapped,
    by_name: BTreeMap<String, Vec<Shape>>,
    #[serde(with = "counted")]
    counted: Vec<u32>,
}

/// Serializes a list without announcing its length.
mod counted {
    use serde::ser::SerializeSeq;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(it: &[u32], serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(None)?;
        it.iter().try_for_each(|it| list.serialize_element(it))?;
        list.end()
    }
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u32>, D::Error> {
        Vec::deserialize(deserializer)
    }
}

fn shapes() -> impl Strategy<Value = Shape> {
    let leaf = prop_oneof![
        Just(Shape::Point),
        any::<u32>().prop_map(Shape::Circle),
        (any::<i64>(), any::<Option<Option<()>>>()).prop_map(|(a, b)| Shape::Line(a, b)),
    ];
    leaf.prop_recursive(4, 16, 1, |inner| {
        (any::<u128>(), proptest::option::of(inner.prop_map(Box::new)))
            .prop_map(|(width, height)| Shape::Box { width, height })
    })
}

prop_compose! {
    fn anything()(
        (small, low, number, letter, text) in any::<(u8, i128, i32, char, String)>(),
        pair in any::<(bool, [u16; 3])>(),
        shapes in proptest::collection::vec(shapes(), 0..6),
        names in proptest::collection::vec("[a-z]{0,5}", 0..4),
        counted in proptest::collection::vec(any::<u32>(), 0..300),
    ) -> All {
        let by_name = names.into_iter().map(|it| (it, shapes.clone())).collect();
        All { small, low, number: number.into(), letter, text, pair, nothing: (), shapes: Wrapped(shapes), by_name, counted }
    }
}

proptest! {
    #[test]
    fn values_round_trip(it in anything()) {
        let bytes = write(&it).unwrap();
        prop_assert_eq!(&read::<All>(&bytes).unwrap(), &it);
        prop_assert_eq!(write(&it).unwrap(), bytes);
    }

    #[test]
    fn numbers_of_every_length_are_read_back(bits in any::<u128>()) {
        let numbers: Vec<u128> = (0..128).flat_map(|shift| [bits >> shift, 1 << shift, (1 << shift) - 1]).collect();
        prop_assert_eq!(read(&write(&numbers).unwrap()), Ok(numbers));
    }

    #[test]
    fn damaged_bytes_are_an_error_or_a_value(it in anything(), at in any::<prop::sample::Index>(), by in 1_u8..) {
        let mut bytes = write(&it).unwrap();
        let at = at.index(bytes.len());
        bytes[at] ^= by;
        let _ = read::<All>(&bytes);
        let _ = read::<All>(&bytes[..at]);
    }

    #[test]
    fn any_bytes_are_an_error_or_a_value(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = read::<All>(&bytes);
        let _ = read::<Vec<Shape>>(&[&[0, 0][..], &bytes].concat());
    }
}

#[test]
fn later_types_read_what_earlier_ones_wrote() {
    #[derive(Serialize)]
    enum Then {
        Red,
        Named(u8),
        Sized { width: u8, height: u8 },
    }
    #[derive(Debug, PartialEq, Deserialize)]
    enum Now {
        Green,
        Sized {
            height: u64,
            #[serde(default)]
            depth: u8,
        },
        #[serde(alias = "Red")]
        Crimson,
        Named(i32),
    }
    let then = [Then::Red, Then::Named(3), Then::Sized { width: 1, height: 2 }, Then::Red];
    let now = [Now::Crimson, Now::Named(3), Now::Sized { height: 2, depth: 0 }, Now::Crimson];
    assert_eq!(read::<Vec<Now>>(&write(&then).unwrap()).unwrap(), now);

    #[derive(Serialize)]
    enum Newer {
        Violet,
    }
    let error = read::<Now>(&write(&Newer::Violet).unwrap()).unwrap_err();
    assert!(error.to_string().contains("Violet"), "{error}");
    assert_ne!(Now::Green, Now::Crimson);
}

#[test]
fn nesting_depth_is_limited() {
    #[derive(Serialize, Deserialize)]
    struct Deep(Vec<Deep>);
    let deep = |depth| (0..depth).fold(Deep(vec![]), |it, _| Deep(vec![it]));
    assert!(read::<Deep>(&write(&deep(200)).unwrap()).is_ok());
    assert!(read::<Deep>(&write(&deep(500)).unwrap()).is_err());
}

#[test]
fn shared_values_are_written_once_and_survive_a_skipped_first_occurrence() {
    use std::sync::Arc;
    type Text = Arc<String>;
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Leaf(#[serde(with = "shared")] Text);
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Tree {
        #[serde(with = "shared")]
        leaf: Arc<Leaf>,
        other: Option<Box<Tree>>,
    }
    #[derive(Serialize)]
    struct Before {
        gone: Vec<Tree>,
        kept: Vec<Tree>,
    }
    #[derive(Debug, Deserialize)]
    struct Now {
        kept: Vec<Tree>,
    }
    let texts: Vec<Text> = (0..5).map(|it| Arc::new(format!("{it}").repeat(50))).collect();
    let leaves: Vec<_> = (0..9).map(|it| Arc::new(Leaf(texts[it % 5].clone()))).collect();
    let tree = |at: usize| Tree { leaf: leaves[at * 7 % 9].clone(), other: None };
    let trees = |from: usize| -> Vec<Tree> {
        (from..from + 9).map(|at| Tree { other: Some(Box::new(tree(at + 3))), ..tree(at) }).collect()
    };
    let before = Before { gone: trees(2), kept: trees(0) };
    let bytes = write(&before).unwrap();
    assert!(bytes.len() < 600, "{} bytes", bytes.len());
    let now: Now = read(&bytes).unwrap();
    assert_eq!(now.kept, before.kept);
    assert!(Arc::ptr_eq(&now.kept[0].leaf, &now.kept[6].other.as_ref().unwrap().leaf));
    for length in 0..bytes.len() {
        assert!(read::<Now>(&bytes[..length]).is_err());
    }
}
