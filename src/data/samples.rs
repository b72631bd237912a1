//! Lists the variants of a type, each with a minimal sample value, by deserializing it from a synthetic source.
use std::borrow::Cow;

use serde::de::DeserializeOwned;

use super::source::{Expected, Item, Source};
use super::{Error, read_from};

/// A variant of an enum, which may be nested in others.
#[derive(Debug)]
#[non_exhaustive]
pub struct Variant<T> {
    /// The names of the enclosing variants, outermost first, and its own.
    pub path: Vec<&'static str>,
    /// Its minimal value, unless that is invalid.
    pub sample: Option<T>,
}

/// Returns a minimal value of each variant of `T`: numbers are 0, lists are empty and options are `None`. A
/// variant that only wraps another enum is expanded into each variant of that enum. Variants for which these
/// values are invalid are omitted.
///
/// ```
/// #[derive(serde::Deserialize, PartialEq, Debug)]
/// enum Vote { Yes, No { because: String } }
/// #[derive(serde::Deserialize, PartialEq, Debug)]
/// enum Msg { Ping((u8, bool)), Vote(Vote) }
///
/// let no = Vote::No { because: String::new() };
/// let expected = [Msg::Ping((0, false)), Msg::Vote(Vote::Yes), Msg::Vote(no)];
/// assert_eq!(distlab_data::samples::<Msg>(), expected);
/// ```
pub fn samples<T: DeserializeOwned>() -> Vec<T> {
    enumerate(false).into_iter().filter_map(|variant| variant.sample).collect()
}

/// Returns every variant of `T`. A variant is expanded into those of the enum that it begins with: directly, in an
/// option, or as the first item of a tuple. An enum is not expanded within itself.
///
/// ```
/// #[derive(serde::Deserialize)]
/// enum Flag { Syn, Fin }
/// #[derive(serde::Deserialize)]
/// enum Msg { Segment((Flag, u32)), Window(std::num::NonZeroU8) }
///
/// let found = distlab_data::variants::<Msg>();
/// let paths: Vec<_> = found.iter().map(|variant| variant.path.join(".")).collect();
/// assert_eq!(paths, ["Segment.Syn", "Segment.Fin", "Window"]);
/// assert!(found[2].sample.is_none());
/// ```
pub fn variants<T: DeserializeOwned>() -> Vec<Variant<T>> {
    enumerate(true)
}

fn enumerate<T: DeserializeOwned>(enters_wrappers: bool) -> Vec<Variant<T>> {
    let (mut found, mut chosen) = (Vec::new(), Vec::new());
    loop {
        let mut source =
            MinimalSource { chosen, enters_wrappers, only_variants: true, ..MinimalSource::default() };
        let sample = read_from(&mut source).ok();
        let MinimalSource { choices, path, .. } = source;
        found.push(Variant { path, sample });
        // Backtrack to the last choice that has an untried variant.
        let Some(last) = choices.iter().rposition(|(index, count)| index + 1 < *count) else { return found };
        chosen = choices[..=last].iter().map(|(index, _)| *index).collect();
        chosen[last] += 1;
    }
}

/// A source that returns the minimal value of whatever type is requested.
#[derive(Default)]
struct MinimalSource {
    /// The variant index to return for each of the outermost enums. Enums beyond the end get variant 0.
    chosen: Vec<usize>,
    /// The choices made so far, as (variant index, number of variants).
    choices: Vec<(usize, usize)>,
    /// The enums that were enumerated so far, each as its name and its variants.
    enums: Vec<(&'static str, &'static [&'static str])>,
    /// The variants that were chosen of them.
    path: Vec<&'static str>,
    /// Whether only enums have been requested so far. Enums that follow any other value are not enumerated.
    only_variants: bool,
    /// Whether options and tuples leave `only_variants` as it is.
    enters_wrappers: bool,
}

impl MinimalSource {
    fn choose(&mut self, count: usize) -> usize {
        let index = self.chosen.get(self.choices.len()).copied().unwrap_or(0);
        self.choices.push((index, count));
        index
    }
}

impl Source<'static> for MinimalSource {
    fn is_for_people(&self) -> bool {
        false
    }

    fn next(&mut self, wanted: Expected) -> Result<Item<'static>, Error> {
        if let Expected::Enum(enum_name, variants) = wanted {
            let mut index = 0;
            self.only_variants &= !self.enums.contains(&(enum_name, variants));
            if self.only_variants {
                index = self.choose(variants.len());
                self.enums.push((enum_name, variants));
                self.path.extend(variants.get(index));
            }
            let name = variants.get(index).ok_or_else(|| Error::new("there is no variant"))?;
            return Ok(Item::Variant(Cow::Borrowed(name), true));
        }
        self.only_variants &= self.enters_wrappers && matches!(wanted, Expected::Tuple(_));
        Ok(match wanted {
            Expected::Truth => Item::Truth(false),
            Expected::Whole { .. } => Item::Whole(0),
            Expected::Float => Item::Float(0.0),
            Expected::Text => Item::Text(Cow::Borrowed("")),
            Expected::Bytes => Item::Bytes(Cow::Borrowed(&[])),
            Expected::List => Item::List(0),
            Expected::Tuple(length) => Item::List(length),
            Expected::Map => Item::Map(0),
            Expected::Struct(fields) => Item::List(fields.len()),
            Expected::Any | Expected::Nothing | Expected::Enum(..) => Item::Nothing,
        })
    }

    fn is_there(&mut self) -> Result<bool, Error> {
        // At most one option is entered for each enum, because a type may contain itself through an option.
        let may_enter =
            self.only_variants && self.enters_wrappers && self.choices.len() <= 2 * self.enums.len();
        self.only_variants = may_enter && self.choose(2) == 1;
        Ok(self.only_variants)
    }
    fn key(&mut self) -> Result<(), Error> {
        Ok(())
    }
    fn end(&mut self, _: bool) {}
    fn pass_over(&mut self, _: &str, _: bool) -> Result<(), Error> {
        Ok(())
    }
    fn skip(&mut self) -> Result<(), Error> {
        Ok(())
    }
}
