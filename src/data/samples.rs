//! Generates a minimal sample value for each variant of a type, by deserializing it from a synthetic source.
use std::borrow::Cow;

use serde::de::DeserializeOwned;

use super::source::{Expected, Item, Source};
use super::{Error, read_from};

/// The maximum depth of nested enums whose variants are enumerated.
const MAX_DEPTH: usize = 3;
/// The maximum number of samples.
const MAX_SAMPLES: usize = 10_000;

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
    let (mut found, mut chosen) = (Vec::new(), Vec::new());
    for _ in 0..MAX_SAMPLES {
        let mut source = MinimalSource { chosen, choices: Vec::new(), only_variants: true };
        found.extend(read_from(&mut source).ok());
        let MinimalSource { choices, .. } = source;
        // Backtrack to the last choice that has an untried variant.
        let Some(last) = choices.iter().rposition(|(index, count)| index + 1 < *count) else { break };
        chosen = choices[..=last].iter().map(|(index, _)| *index).collect();
        chosen[last] += 1;
    }
    found
}

/// A source that returns the minimal value of whatever type is requested.
struct MinimalSource {
    /// The variant index to return for each of the outermost enums. Enums beyond the end get variant 0.
    chosen: Vec<usize>,
    /// The choices made so far, as (variant index, number of variants).
    choices: Vec<(usize, usize)>,
    /// Whether only enums have been requested so far. Enums that follow any other value are not enumerated.
    only_variants: bool,
}

impl Source<'static> for MinimalSource {
    fn is_for_people(&self) -> bool {
        false
    }

    fn next(&mut self, wanted: Expected) -> Result<Item<'static>, Error> {
        if let Expected::Enum(_, variants) = wanted {
            let mut index = 0;
            if self.only_variants && self.choices.len() < MAX_DEPTH {
                index = self.chosen.get(self.choices.len()).copied().unwrap_or(0);
                self.choices.push((index, variants.len()));
            }
            let name = variants.get(index).ok_or_else(|| Error::new("there is no variant"))?;
            return Ok(Item::Variant(Cow::Borrowed(name), true));
        }
        self.only_variants = false;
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
        self.only_variants = false;
        Ok(false)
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
