//! Decides the base of the numbers in the address column, and whether they are addresses or page numbers.
use std::fmt;
use std::ops::Range;

use super::columns::{Columns, Role, Tool};
use super::head::Head;
use super::values::{self, Base, has_prefix, is_hexadecimal, quoted};
use crate::reference::error::{Location, TraceError};
use crate::reference::text::Options;

/// The page size of a trace of page numbers, unless one is given.
const USUAL_PAGE_BITS: u32 = 12;
/// Number of distinct values without a letter beyond which a column is not hexadecimal by chance.
const MAX_CHANCE_VALUES: usize = 32;
/// The page numbers of the heap, the libraries and the stack of a 64-bit Linux process.
const PROCESS_PAGES: Range<u64> = 0x5500 << 20..1 << 36;

/// The things that the numbers of a trace count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counting {
    /// The numbers are addresses.
    Bytes,
    /// The numbers are page numbers.
    Pages,
}

/// The way from a field to an address.
#[derive(Clone, Copy, Debug)]
pub struct Numbers {
    pub base: Base,
    /// The number of bits by which a page number becomes an address; `None` for addresses.
    pub page_shift: Option<u32>,
    /// The largest value of a field.
    pub max_value: u64,
    /// Whether the numbers count as pages because they are small, which a later one can refute.
    is_inferred: bool,
    has_prefixes: bool,
}

impl Numbers {
    /// Infers what `options` leave open. Fails if two readings are plausible.
    pub fn of(options: &Options, head: &Head, columns: &Columns) -> Result<Self, TraceError> {
        let texts: Vec<&[u8]> = if columns.is_list {
            head.rows.iter().flatten().map(Vec::as_slice).filter(|text| !text.is_empty()).collect()
        } else {
            head.column(columns.address).collect()
        };
        let parsed =
            |base| Values::new(texts.iter().filter_map(|text| values::address(text, base, head.delimiter)));
        let bits = options.page_bits.unwrap_or(USUAL_PAGE_BITS);
        let has_prefixes = texts.iter().any(|text| has_prefix(text));
        let stated = options.counting.or(match columns.role {
            Some(Role::Page) => Some(Counting::Pages),
            Some(Role::Address) => Some(Counting::Bytes),
            _ if columns.tool == Some(Tool::Pin) || columns.size.is_some() => Some(Counting::Bytes),
            _ => None,
        });
        let has_letters = |text: &&[u8]| !has_prefix(text) && is_hexadecimal(text);
        let base = match options.base {
            Some(base) => base,
            // A word such as "bad" among decimal numbers is a malformed row.
            None if texts.iter().any(|text| values::looks_hexadecimal(text)) => Base::Sixteen,
            None if texts.first().is_some_and(has_letters) => Base::Sixteen,
            None if columns.tool.is_some() && texts.iter().any(has_letters) => Base::Sixteen,
            None if has_prefixes => {
                if head.header.is_none() {
                    refuse_leading_parameters(&texts)?;
                }
                Base::ByPrefix
            }
            None => {
                let decimal = parsed(Base::Ten);
                let counting = stated.or_else(|| decimal.decimal_counting(bits));
                Digits { texts: &texts, decimal, hexadecimal: parsed(Base::Sixteen) }
                    .base(head, columns, counting)?
            }
        };
        let values = parsed(base);
        let is_hexadecimal = matches!(base, Base::Sixteen | Base::Two) || has_prefixes;
        // Loads and stores are instructions, which name addresses.
        let is_load = |text: &[u8]| text.eq_ignore_ascii_case(b"l") || text.eq_ignore_ascii_case(b"load");
        let has_loads = columns.kind.is_some_and(|kind| head.column(kind).any(is_load));
        let counting = match stated {
            Some(counting) => Some(counting),
            None if bits == 0 => Some(Counting::Bytes), // both readings are the same
            None if values.all.is_empty() || is_hexadecimal && columns.tool.is_some() => {
                Some(Counting::Bytes)
            }
            None if is_hexadecimal => values.hexadecimal_counting(),
            None => {
                values.decimal_counting(bits).filter(|counting| *counting == Counting::Bytes || !has_loads)
            }
        };
        let counting = counting.ok_or_else(|| values.doubt(&texts, bits))?;
        let page_shift = (counting == Counting::Pages).then_some(bits);
        let is_inferred = page_shift.is_some() && stated.is_none();
        if is_inferred && head.header.is_none() {
            values.refuse_leading_count()?;
        }
        let max_value = u64::MAX >> page_shift.unwrap_or(0);
        let max_value = if is_inferred { max_value.min((1 << bits) - 1) } else { max_value };
        Ok(Self { base, page_shift, max_value, is_inferred, has_prefixes })
    }

    /// Returns the error for a field whose value exceeds `max_value`.
    pub fn too_large(&self, text: &[u8], place: Location) -> TraceError {
        if !self.is_inferred {
            return TraceError::malformed(
                place,
                text,
                "a page within the 64-bit address space (lower page_bits)",
            );
        }
        let problem = format!(
            "the first rows look like page numbers (unit=\"pages\"), but {} in {place} may be an address \
             (unit=\"bytes\")",
            quoted(text)
        );
        TraceError::doubt("unit", problem)
    }
}

/// Refuses plain numbers above addresses that all start with `0x`. Some courses put the size of a cache there.
fn refuse_leading_parameters(texts: &[&[u8]]) -> Result<(), TraceError> {
    let (plain, rest) = texts.split_at(texts.iter().take_while(|text| !has_prefix(text)).count());
    // C's `%#x` prints zero without the prefix.
    match plain.iter().find(|text| **text != b"0") {
        Some(text) if rest.iter().all(|text| has_prefix(text)) => {
            let problem = format!(
                "{} lacks the 0x of the later rows, so it can be an address (base=16) or a parameter, such as a \
                 size (remove its line)",
                quoted(text)
            );
            Err(TraceError::doubt("base", problem))
        }
        _ => Ok(()),
    }
}

impl fmt::Display for Numbers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let base = match self.base {
            Base::Two => "binary",
            Base::Sixteen => "hexadecimal",
            Base::ByPrefix if self.has_prefixes => "hexadecimal",
            Base::Ten | Base::ByPrefix => "decimal",
        };
        match self.page_shift {
            Some(bits) => write!(f, "pages of 2^{bits} bytes, {base}"),
            None => write!(f, "bytes, {base}"),
        }
    }
}

/// The first fields of a column that has neither letters nor prefixes, and their values in both bases.
struct Digits<'a> {
    texts: &'a [&'a [u8]],
    decimal: Values,
    hexadecimal: Values,
}

impl Digits<'_> {
    /// Returns the base, which is decimal unless something suggests another.
    fn base(&self, head: &Head, columns: &Columns, counting: Option<Counting>) -> Result<Base, TraceError> {
        let Some(first) = self.texts.first() else { return Ok(Base::ByPrefix) };
        let has_width = |width| self.texts.iter().all(|text| text.len() == width);
        let is_padded = self.texts.iter().any(|text| matches!(text, [b'0', b'0'..=b'9', b'0'..=b'9', ..]));
        if first.len() >= 8
            && has_width(first.len())
            && self.texts.concat().iter().all(|byte| b"01".contains(byte))
        {
            let problem = format!(
                "{} can be binary (base=2), hexadecimal (base=16) or decimal (base=10)",
                quoted(first)
            );
            return if first.len() > 20 { Ok(Base::Two) } else { Err(TraceError::doubt("base", problem)) };
        }
        let is_dinero = columns.tool == Some(Tool::Dinero);
        let has_fetches = || columns.kind.is_some_and(|kind| head.column(kind).any(|label| label == b"2"));
        if counting == Some(Counting::Pages) && !is_padded {
            return Ok(Base::Ten);
        }
        if is_dinero && (is_padded || has_fetches()) {
            return Ok(Base::Sixteen);
        }
        let is_aligned = self.hexadecimal.alignment() >= self.decimal.alignment().max(2);
        let is_suggested =
            is_dinero || columns.role.is_none() && (is_aligned || has_width(8) || has_width(16));
        let is_doubtful = is_padded || is_suggested && self.decimal.distinct.len() <= MAX_CHANCE_VALUES;
        let readings = self.texts.iter().find_map(|text| {
            let parse = |base| values::address(text, base, head.delimiter);
            let (decimal, hexadecimal) = (parse(Base::Ten)?, parse(Base::Sixteen)?);
            (decimal != hexadecimal).then_some((text, decimal, hexadecimal))
        });
        match readings {
            Some((text, decimal, hexadecimal)) if is_doubtful => {
                let problem = format!(
                    "{} can be hexadecimal for {hexadecimal} (base=16) or decimal for {decimal} (base=10), and none \
                     of the first rows has a letter or 0x",
                    quoted(text)
                );
                Err(TraceError::doubt("base", problem))
            }
            None if is_padded && self.decimal.all.len() < SHORT_FILE_ROWS => Ok(Base::Ten),
            _ => Ok(Base::ByPrefix),
        }
    }
}

/// A sample with fewer rows than this is a whole file.
const SHORT_FILE_ROWS: usize = 100;

/// The first values of a column.
struct Values {
    all: Vec<u64>,
    /// The distinct ones, in ascending order.
    distinct: Vec<u64>,
}

impl Values {
    fn new(values: impl Iterator<Item = u64>) -> Self {
        let all: Vec<u64> = values.collect();
        let mut distinct = all.clone();
        distinct.sort_unstable();
        distinct.dedup();
        Self { all, distinct }
    }

    fn max(&self) -> u64 {
        self.distinct.last().copied().unwrap_or(0)
    }

    fn median(&self) -> u64 {
        self.distinct.get(self.distinct.len() / 2).copied().unwrap_or(0)
    }

    fn repeats(&self) -> usize {
        self.all.len() - self.distinct.len()
    }

    /// Returns the number of low bits that are zero in all values.
    fn alignment(&self) -> u32 {
        self.distinct.iter().fold(0u64, |bits, value| bits | value).trailing_zeros()
    }

    /// Returns `true` if the values are often odd, unlike the addresses of words, and in the range of page numbers.
    fn may_be_pages(&self) -> bool {
        let odd = self.distinct.iter().filter(|value| *value % 2 == 1).count();
        5 * odd >= self.distinct.len() && (self.median() < 1 << 20 || PROCESS_PAGES.contains(&self.max()))
    }

    /// Tells decimal addresses from page numbers, or returns `None` if both are plausible.
    fn decimal_counting(&self, page_bits: u32) -> Option<Counting> {
        let aligned = if self.alignment() >= 2 { self.distinct.len() } else { 0 };
        if aligned >= 32 {
            return Some(Counting::Bytes);
        }
        // As addresses, such values would all be in page 0.
        if self.max() >> page_bits == 0 {
            let is_reference_string = self.max() < 256 || 5 * self.repeats() >= self.all.len();
            return (is_reference_string && aligned < 8).then_some(Counting::Pages);
        }
        // Random addresses are odd too, but seldom repeat. Pages that seldom repeat would be of no use.
        // Nor does a short, handwritten string have such large pages.
        let repeats = self.all.len() >= SHORT_FILE_ROWS && 32 * self.repeats() > self.all.len();
        let is_doubtful = self.may_be_pages() && (self.median() < 1 << 13 || repeats);
        (!is_doubtful).then_some(Counting::Bytes)
    }

    /// Hexadecimal is the notation of addresses. Returns `None` for values that are tiny, or that often stay the
    /// same, as the pages of a program do.
    fn hexadecimal_counting(&self) -> Option<Counting> {
        let stays = self.all.windows(2).filter(|pair| pair[0] == pair[1]).count();
        let is_local = self.all.len() >= SHORT_FILE_ROWS && 10 * stays >= self.all.len();
        let is_doubtful = self.distinct.len() >= 3 && self.may_be_pages() && (self.max() < 64 || is_local);
        (!is_doubtful).then_some(Counting::Bytes)
    }

    /// Refuses a first or second value that is the number of the values after it, and exceeds them all. Some
    /// courses put it there, after the number of frames. The start of the textbooks' string, 7 0 1 2 0 3 0 4, is short.
    fn refuse_leading_count(&self) -> Result<(), TraceError> {
        for (at, &value) in self.all.iter().enumerate().take(2) {
            let rest = &self.all[at + 1..];
            if value >= 10 && value == rest.len() as u64 && rest.iter().all(|page| *page < value) {
                let problem = format!(
                    "{value} can be a page (unit=\"pages\"), or the number of the references after it (remove it, \
                     and what is before it)"
                );
                return Err(TraceError::doubt("unit", problem));
            }
        }
        Ok(())
    }

    /// Returns the error that shows the first values as pages and as addresses.
    fn doubt(&self, texts: &[&[u8]], page_bits: u32) -> TraceError {
        let shown: Vec<String> = texts.iter().take(4).map(|text| quoted(text)).collect();
        let pages = |shift: u32| {
            let first: Vec<String> =
                self.all.iter().take(4).map(|value| (value >> shift).to_string()).collect();
            first.join(", ")
        };
        let problem = format!(
            "{} can be the page numbers {} (unit=\"pages\"), or addresses in the pages {} of 2^{page_bits} bytes \
             (unit=\"bytes\")",
            shown.join(", "),
            pages(0),
            pages(page_bits)
        );
        TraceError::doubt("unit", problem)
    }
}
