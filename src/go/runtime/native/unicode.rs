//! The native functions of the package `unicode`.
//!
//! They use the tables in `unicode.txt`, because Rust's own follow a different version of Unicode than Go's.
use std::sync::LazyLock;

use distlab_data::{Deserialize, Serialize};

use crate::runtime::interpret::Flow;
use crate::runtime::machine::Registers;
use crate::runtime::word::Word;

/// A native function of the package `unicode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Op {
    Class,
    IsLetter,
    IsPrint,
    ToUpper,
    ToLower,
    ToTitle,
    SimpleFold,
}

impl Op {
    pub(super) fn execute(self, regs: &mut Registers) -> Flow {
        let rune = regs[0];
        regs[1] = match self {
            Self::Class => class(rune).into(),
            Self::IsLetter => b"ulto".contains(&class(rune)).into(),
            Self::IsPrint => u32::try_from(rune).ok().and_then(char::from_u32).is_some_and(is_print).into(),
            Self::ToUpper => UPPER.get(rune).unwrap_or(rune),
            Self::ToLower => LOWER.get(rune).unwrap_or(rune),
            Self::ToTitle => TITLE.get(rune).or_else(|| UPPER.get(rune)).unwrap_or(rune),
            Self::SimpleFold => FOLD.get(rune).unwrap_or(rune),
        };
        Flow::Next
    }
}

/// Returns `true` if Go's `unicode.IsPrint` does.
pub(in crate::runtime) fn is_print(rune: char) -> bool {
    rune == ' ' || !b"xz".contains(&class(u32::from(rune).into()))
}

/// The first rune of each run of one class, and that class.
static CLASSES: LazyLock<Vec<(Word, u8)>> =
    LazyLock::new(|| entries("[class]").map(|it| (number(it[0]), it[1].as_bytes()[0])).collect());
static UPPER: LazyLock<Mapping> = LazyLock::new(|| Mapping::read("[upper]"));
static LOWER: LazyLock<Mapping> = LazyLock::new(|| Mapping::read("[lower]"));
static TITLE: LazyLock<Mapping> = LazyLock::new(|| Mapping::read("[title]"));
static FOLD: LazyLock<Mapping> = LazyLock::new(|| Mapping::read("[fold]"));

fn class(rune: Word) -> u8 {
    let after = CLASSES.partition_point(|(first, _)| *first <= rune);
    after.checked_sub(1).map_or(b'x', |it| CLASSES[it].1)
}

/// Pairs of a rune and its image, sorted.
struct Mapping(Vec<(Word, Word)>);

impl Mapping {
    fn read(heading: &'static str) -> Self {
        let mut pairs = Vec::new();
        for entry in entries(heading) {
            let [first, last, step, target] = [0, 1, 2, 3].map(|it| number(entry[it]));
            pairs.extend((first..=last).step_by(step as usize).map(|it| (it, it - first + target)));
        }
        pairs.sort_unstable();
        Self(pairs)
    }

    fn get(&self, rune: Word) -> Option<Word> {
        self.0.binary_search_by_key(&rune, |it| it.0).ok().map(|it| self.0[it].1)
    }
}

/// Returns the fields of each entry in a section of the tables.
fn entries(heading: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    let words = include_str!("unicode.txt").split_ascii_whitespace().skip_while(move |it| *it != heading);
    words.skip(1).take_while(|it| !it.starts_with('[')).map(|it| it.split(':').collect())
}

fn number(field: &str) -> Word {
    Word::from_str_radix(field, 16).expect("the tables hold hexadecimal numbers")
}
