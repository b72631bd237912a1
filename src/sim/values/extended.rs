//! User data for which [`Value`] has no variant: floats, tuples, dicts, sets and encoded objects.
//!
//! A scalar is stored as a string that starts with a marker, and a container as a list whose first item is
//! such a string. So protocols store, compare, hash and save them like any other value.
//!
//! ```
//! use distlab_sim::Value;
//! use distlab_sim::extended::{Container, Extended};
//! let cart = Value::container(Container::Dict, ["milk".into(), Value::float(1.5)]);
//! assert!(matches!(cart.extended(), Some(Extended::Container(Container::Dict, [_, _]))));
//! assert_eq!(cart.to_string(), r#"dict["milk", 1.5]"#);
//! ```
use super::value::Value;

/// The serde name under which the bindings recognize a [`Value`] that may be extended.
pub const NAME: &str = "distlab::Value";

/// The start of every marked string. U+FDD0 is a noncharacter, which Unicode reserves for internal use.
const MARK: &str = "\0\u{fdd0}";

/// The character after the marker of a float, which its digits follow.
const FLOAT: char = '#';

/// The character after the marker of an encoded object, which its bytes follow as Latin-1 characters.
const ENCODED: char = ':';

/// The type of a container other than a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Container {
    /// A tuple.
    Tuple,
    /// A dict. Keys and values alternate, in order of insertion.
    Dict,
    /// A set. Its items are sorted.
    Set,
    /// An immutable set. Its items are sorted.
    FrozenSet,
}

impl Container {
    const ALL: [Self; 4] = [Self::Tuple, Self::Dict, Self::Set, Self::FrozenSet];

    /// Returns the name that follows the marker. It is saved.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Tuple => "tuple",
            Self::Dict => "dict",
            Self::Set => "set",
            Self::FrozenSet => "frozenset",
        }
    }
}

/// The content of an extended value.
#[derive(Clone, Debug, PartialEq)]
pub enum Extended<'a> {
    /// A floating-point number.
    Float(f64),
    /// An object in an encoding that only the bindings understand.
    Encoded(Vec<u8>),
    /// A container and its items.
    Container(Container, &'a [Value]),
}

/// Returns `true` if `text` starts with the marker. Such a string must be stored as an encoded object.
pub fn is_marked(text: &str) -> bool {
    text.starts_with(MARK)
}

impl Value {
    /// Creates a floating-point number.
    pub fn float(it: f64) -> Self {
        Self::Text(format!("{MARK}{FLOAT}{it:?}").into())
    }

    /// Creates an encoded object.
    pub fn encoded(bytes: &[u8]) -> Self {
        let text: String =
            MARK.chars().chain([ENCODED]).chain(bytes.iter().map(|it| char::from(*it))).collect();
        Self::Text(text.into())
    }

    /// Creates a container. The items of a set are sorted and deduplicated.
    pub fn container(kind: Container, items: impl IntoIterator<Item = Self>) -> Self {
        let mut items: Vec<Self> = items.into_iter().collect();
        if matches!(kind, Container::Set | Container::FrozenSet) {
            items.sort_unstable();
            items.dedup();
        }
        items.insert(0, Self::Text([MARK, kind.name()].concat().into()));
        Self::List(items.into())
    }

    /// Returns the content if this is an extended value.
    pub fn extended(&self) -> Option<Extended<'_>> {
        match self {
            Self::Text(text) => {
                let rest = text.strip_prefix(MARK)?;
                if let Some(digits) = rest.strip_prefix(FLOAT) {
                    return digits.parse().ok().map(Extended::Float);
                }
                let bytes = rest.strip_prefix(ENCODED)?.chars().map(|it| u8::try_from(it).ok());
                bytes.collect::<Option<_>>().map(Extended::Encoded)
            }
            Self::List(items) => {
                let [Self::Text(first), items @ ..] = &items[..] else { return None };
                let name = first.strip_prefix(MARK)?;
                let kind = Container::ALL.into_iter().find(|it| it.name() == name)?;
                Some(Extended::Container(kind, items))
            }
            Self::Null | Self::Bool(_) | Self::Int(_) => None,
        }
    }

    /// Returns the string, unless this is another type or an extended value.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) if !is_marked(text) => Some(text),
            _ => None,
        }
    }

    /// Returns the items of a list or a tuple.
    pub fn as_sequence(&self) -> Option<&[Self]> {
        let Self::List(all) = self else { return None };
        match self.extended() {
            None => Some(all),
            Some(Extended::Container(Container::Tuple, items)) => Some(items),
            Some(_) => None,
        }
    }

    /// Returns this list or tuple with one more item, or `None` for another type. Null counts as an empty
    /// list.
    pub fn with_item(&self, item: &Self) -> Option<Self> {
        match self {
            Self::Null => Some([item.clone()].into_iter().collect()),
            Self::List(all) => self.as_sequence().map(|_| all.iter().chain([item]).cloned().collect()),
            _ => None,
        }
    }

    /// Returns a form that is the same for values which differ only in the order of a dict, in tuples instead
    /// of lists, in frozen sets instead of sets, or in floats instead of equal integers.
    pub fn canonical(&self) -> Self {
        let each = |items: &[Self]| items.iter().map(Self::canonical).collect::<Vec<_>>();
        match (self.extended(), self) {
            (Some(Extended::Float(it)), _) if it.fract() == 0.0 && it.abs() < i64::MAX as f64 => {
                Self::Int(it as i64)
            }
            (Some(Extended::Container(Container::Dict, items)), _) => {
                let mut pairs: Vec<_> = items.chunks(2).map(each).collect();
                pairs.sort_unstable();
                Self::container(Container::Dict, pairs.concat())
            }
            (Some(Extended::Container(Container::Tuple, items)), _) => Self::List(each(items).into()),
            (Some(Extended::Container(_, items)), _) => Self::container(Container::Set, each(items)),
            (None, Self::List(items)) => Self::List(each(items).into()),
            _ => self.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scalars_keep_their_content() {
        for it in [1.5, -0.0, 1e300, 5e-324, f64::INFINITY] {
            let value = Value::float(it);
            assert!(matches!(value.extended(), Some(Extended::Float(own)) if own.to_bits() == it.to_bits()));
            assert_eq!(value.as_text(), None);
        }
        let bytes: Vec<u8> = (0..=255).collect();
        assert_eq!(Value::encoded(&bytes).extended(), Some(Extended::Encoded(bytes)));
    }

    #[test]
    fn only_lists_and_tuples_take_an_item() {
        let of = |kind, length| Value::container(kind, (0..length).map(Value::Int));
        assert_eq!(of(Container::Tuple, 2).with_item(&2.into()), Some(of(Container::Tuple, 3)));
        assert_eq!(of(Container::Dict, 2).with_item(&2.into()), None);
        assert_eq!(of(Container::Set, 2).with_item(&2.into()), None);
    }
}
