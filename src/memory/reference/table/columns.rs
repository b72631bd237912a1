//! Finds the columns of addresses, kinds and sizes, by their names or else by their values.
use super::fields::{Cells, Delimiter};
use super::head::{Head, label};
use super::values::{self, Base, is_hexadecimal, is_numeric, kind_word, quoted};
use crate::reference::error::TraceError;
use crate::reference::text::{Options, Syntax, is_final_marker};

/// Selects a column of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Column {
    /// The column with this zero-based index.
    Number(usize),
    /// The column with this name in the header.
    Name(String),
    /// No column, even if one seems to fit.
    Absent,
}

impl Column {
    pub(super) fn name(&self) -> Option<&str> {
        if let Self::Name(name) = self { Some(name) } else { None }
    }
}

/// The contents that the name of a column announces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Address,
    Page,
    /// Addresses or page numbers.
    Reference,
    /// Kinds, with 1 for a write.
    WriteFlag,
    /// Kinds, in any code.
    Kind,
    Size,
}

/// Returns the role of a column's name, of which only the letters count.
pub fn role(name: &[u8]) -> Option<Role> {
    let letters = letters(name);
    let bare = ["virtual", "access", "mem"]
        .iter()
        .find_map(|prefix| letters.strip_prefix(prefix))
        .unwrap_or(&letters);
    Some(match bare {
        _ if bare.contains("addr") || bare.contains("adres") => Role::Address,
        "va" | "ea" | "ptr" | "pointer" => Role::Address,
        "page" | "pages" | "pageno" | "pagenum" | "pagenumber" | "pagenumbers" | "pageid" | "vpage" => {
            Role::Page
        }
        "vpn" | "pfn" | "lba" | "block" => Role::Page,
        "ref" | "refs" | "reference" | "references" | "key" | "object" | "objid" => Role::Reference,
        "kind" | "write" | "writes" | "iswrite" | "store" | "isstore" => Role::WriteFlag,
        "op" | "operation" | "type" | "mode" | "rw" | "label" | "read" | "isread" => Role::Kind,
        _ if ["kind", "write", "store", "dirty"].iter().any(|word| bare.contains(word)) => Role::Kind,
        "size" | "bytes" | "sizebytes" | "width" | "len" | "length" => Role::Size,
        _ => return None,
    })
}

fn letters(name: &[u8]) -> String {
    name.iter()
        .filter(|byte| byte.is_ascii_alphabetic())
        .map(|byte| char::from(byte.to_ascii_lowercase()))
        .collect()
}

/// Returns the columns called `name`. If there is no exact match, ignores case and surrounding whitespace.
pub fn matches(row: &Cells, name: &str) -> Vec<usize> {
    let exact: Vec<usize> = (0..row.len()).filter(|at| row[*at] == name.as_bytes()).collect();
    let is_similar = |at: &usize| row[*at].eq_ignore_ascii_case(name.trim().as_bytes());
    if exact.is_empty() { (0..row.len()).filter(is_similar).collect() } else { exact }
}

/// A program whose layout a table has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// `2 408ed4`: a label from 0 to 2, and a hexadecimal address.
    Dinero,
    /// `0x401a2b: W 0x601040`: the address of the instruction, the kind, and the address of the data.
    Pin,
}

/// The indices of the columns to read.
#[derive(Clone, Copy, Debug, Default)]
pub struct Columns {
    pub address: usize,
    pub kind: Option<usize>,
    pub size: Option<usize>,
    /// The role of the name of the address column.
    pub role: Option<Role>,
    /// Whether every field is an address.
    pub is_list: bool,
    pub tool: Option<Tool>,
    pub width: usize,
}

impl Columns {
    /// Finds the columns that `options` select, and infers the others.
    pub fn of(options: &Options, head: &Head) -> Result<Self, TraceError> {
        let select = |parameter, column: &Option<Column>| match column {
            Some(Column::Number(number)) => Ok(Some(*number)),
            Some(Column::Name(name)) => named(head, parameter, name).map(Some),
            Some(Column::Absent) | None => Ok(None),
        };
        let address = select("address", &options.address)?;
        let (mut kind, mut size) = (select("kind", &options.kind)?, select("size", &options.size)?);
        let is_selected = address.or(kind).or(size).is_some();
        let is_list =
            options.syntax.map_or_else(|| !is_selected && is_one_list(head), |syntax| syntax == Syntax::List);
        if is_list && is_selected {
            return Err(TraceError::doubt(
                "format",
                "a list has no columns; pass format=\"table\"".to_owned(),
            ));
        }
        if is_list || head.rows.is_empty() {
            return Ok(Self {
                address: address.unwrap_or(0),
                kind,
                size,
                is_list,
                width: head.width,
                ..Self::default()
            });
        }
        let mut search = Search { head, free: (0..head.width).collect() };
        search.take([address, kind, size]);
        if options.kind.is_none() {
            kind = search.kinds_in_words()?;
            search.take([kind]);
        }
        let address = address.map_or_else(|| search.addresses(kind), Ok)?;
        search.take([Some(address)]);
        let role = search.role(address);
        if options.kind.is_none() && kind.is_none() {
            kind = if role.is_some() { search.kinds_by_name()? } else { search.kinds_in_numbers(address)? };
        }
        if options.size.is_none() && role == Some(Role::Address) {
            size = search.sizes();
        }
        let tool = search.tool(address, kind);
        Ok(Self { address, kind, size, role, is_list, tool, width: head.width })
    }
}

/// Returns `true` for a single row of numbers that is too long for one reference, such as `7 0 1 2 0 3`.
fn is_one_list(head: &Head) -> bool {
    let [row] = &head.rows[..] else { return false };
    row.len() > 3
        && head.header.is_none()
        && row.iter().all(|text| text.is_empty() || is_numeric(text) || is_final_marker(text))
}

/// Returns the column that an option names.
fn named(head: &Head, parameter: &'static str, name: &str) -> Result<usize, TraceError> {
    let Some(header) = &head.header else {
        let allowed = "a column number, because there is no header".to_owned();
        return Err(TraceError::column(parameter, Some(name), allowed));
    };
    let names = header.iter().take(30).map(|name| quoted(name)).collect::<Vec<_>>().join(", ");
    let allowed = match matches(header, name)[..] {
        [one] => return Ok(one),
        [] if header.len() == 1 && header[0].iter().any(|byte| b",;\t|".contains(byte)) => {
            format!("the name of a column in the header: {names} (or does the file use another `delimiter`?)")
        }
        [] => format!("the name of a column in the header: {names}"),
        _ => format!("a number, as several columns have that name: {names}"),
    };
    Err(TraceError::column(parameter, Some(name), allowed))
}

/// A search among the columns that have no use yet.
struct Search<'a> {
    head: &'a Head,
    free: Vec<usize>,
}

impl Search<'_> {
    fn take<const N: usize>(&mut self, columns: [Option<usize>; N]) {
        self.free.retain(|column| !columns.contains(&Some(*column)));
    }

    fn free_where(&self, test: impl Fn(usize) -> bool) -> Vec<usize> {
        self.free.iter().copied().filter(|column| test(*column)).collect()
    }

    fn name(&self, column: usize) -> &[u8] {
        self.head.header.as_ref().and_then(|names| names.get(column)).map_or(&[][..], Vec::as_slice)
    }

    fn role(&self, column: usize) -> Option<Role> {
        role(self.name(column))
    }

    fn is_all(&self, column: usize, test: impl Fn(&[u8]) -> bool) -> bool {
        self.head.column(column).next().is_some() && self.head.column(column).all(test)
    }

    /// Returns `true` for a column of the labels 0 to 2. Where labels are usual, an unknown one must cause an
    /// error, and not turn all accesses into reads.
    fn has_labels(&self, column: usize) -> bool {
        let is_label = |text: &[u8]| matches!(text, [b'0'..=b'2']);
        let is_usual = column == 0 || self.head.width == 2;
        let is_short = || self.head.column(column).all(|text| text.len() == 1);
        self.is_all(column, is_label) || is_usual && is_short() && self.head.is_mostly(column, is_label)
    }

    fn has_hexadecimals(&self, column: usize) -> bool {
        self.head.is_mostly(column, is_numeric) && self.head.column(column).any(is_hexadecimal)
    }

    /// Returns `true` if a column has numbers that are too long for a process, a size or a count.
    fn is_wide(&self, column: usize) -> bool {
        self.has_hexadecimals(column) || self.head.column(column).any(|text| text.len() > 3)
    }

    /// Returns `true` if a column has Dinero's labels, and no other number precedes it.
    fn starts_like_dinero(&self, column: usize) -> bool {
        let has_blanks = matches!(self.head.delimiter, Delimiter::Blanks | Delimiter::Byte(b'\t'));
        has_blanks
            && self.has_labels(column)
            && !(0..column).any(|other| self.head.is_mostly(other, is_numeric))
    }

    /// Formats a column and its first values for a message.
    fn shown(&self, column: usize) -> String {
        let values: Vec<String> = self.head.column(column).take(3).map(quoted).collect();
        format!("{} ({})", label(self.head.header.as_ref(), column), values.join(", "))
    }

    fn choices(&self, parameter: &str, columns: &[usize]) -> String {
        let choices: Vec<String> =
            columns.iter().take(8).map(|column| format!("{parameter}={}", self.shown(*column))).collect();
        choices.join(" or ")
    }

    fn kind_doubt(&self, columns: &[usize]) -> TraceError {
        let problem = format!(
            "a column may hold the kinds of access or something else; pass {} if it has R and W, or 0 for a read and \
             1 for a write, or kind=False if all accesses are reads",
            self.choices("kind", columns)
        );
        TraceError::doubt("kind", problem)
    }

    /// Returns the column that has words such as R and W.
    fn kinds_in_words(&self) -> Result<Option<usize>, TraceError> {
        let is_word = |text: &[u8]| kind_word(text).is_some();
        let mut found = self.free_where(|column| self.is_all(column, is_word));
        if found.is_empty() {
            found = self.free_where(|column| self.head.is_mostly(column, is_word));
        }
        match found[..] {
            _ if self.head.width == 1 => Ok(None),
            [] => Ok(None),
            [one] => Ok(Some(one)),
            _ => Err(self.kind_doubt(&found)),
        }
    }

    /// Returns the column whose name says that 1 is a write. Other codes for kinds are not known.
    fn kinds_by_name(&self) -> Result<Option<usize>, TraceError> {
        let found = self.free_where(|column| matches!(self.role(column), Some(Role::WriteFlag | Role::Kind)));
        let is_flag = |column: &&usize| {
            self.role(**column) == Some(Role::WriteFlag)
                && self.is_all(**column, |text| values::kind(text).is_some())
        };
        match found.iter().filter(is_flag).collect::<Vec<_>>()[..] {
            [one] => Ok(Some(*one)),
            _ if found.is_empty() => Ok(None),
            _ => Err(self.kind_doubt(&found)),
        }
    }

    /// Returns the column of labels from 0 to 2 beside the addresses, if it cannot be a process or a size.
    fn kinds_in_numbers(&self, address: usize) -> Result<Option<usize>, TraceError> {
        if let Some(column) = self.kinds_by_name()? {
            return Ok(Some(column));
        }
        let is_unnamed = |column| self.name(column).is_empty() || self.head.delimiter == Delimiter::Blanks;
        let has_words = |column| {
            self.head.is_mostly(column, |text| text[0].is_ascii_alphabetic())
                && !self.has_hexadecimals(column)
        };
        let found =
            self.free_where(|column| is_unnamed(column) && (self.has_labels(column) || has_words(column)));
        let has_reads = |column: usize| self.head.column(column).any(|text| text == b"0");
        match found[..] {
            [] => Ok(None),
            _ if !self.is_wide(address) => Err(self.kind_doubt(&found)),
            [one] if self.head.width == 2 && has_reads(one) => Ok(Some(one)),
            [first, ..] if first + 1 == address && self.starts_like_dinero(first) => {
                if found[1..].iter().any(|other| has_reads(*other)) {
                    Err(self.kind_doubt(&found))
                } else {
                    Ok(Some(first))
                }
            }
            _ => Err(self.kind_doubt(&found)),
        }
    }

    fn sizes(&self) -> Option<usize> {
        let is_size = |text: &[u8]| values::decimal(text, self.head.delimiter).is_some();
        let found = self.free_where(|column| {
            self.role(column) == Some(Role::Size) && self.head.is_mostly(column, is_size)
        });
        if let [one] = found[..] { Some(one) } else { None }
    }

    fn addresses(&self, kind: Option<usize>) -> Result<usize, TraceError> {
        if let Some(kind) =
            kind.filter(|kind| self.tool(kind.saturating_add(1), Some(*kind)) == Some(Tool::Pin))
        {
            return Ok(kind + 1);
        }
        let numeric = self.free_where(|column| self.head.is_mostly(column, is_numeric));
        // A title of two words, above Dinero's two columns, is no header.
        let has_hexadecimals = numeric.iter().any(|column| self.has_hexadecimals(*column));
        let fits = |column| {
            let is_text = self.head.delimiter == Delimiter::Blanks && !numeric.contains(&column);
            !(is_text || has_hexadecimals && self.has_labels(column))
        };
        let plain = self.free_where(|column| {
            fits(column) && ["address", "addr"].contains(&letters(self.name(column)).as_str())
        });
        let with_role = |role| self.free_where(|column| fits(column) && self.role(column) == Some(role));
        let mut by_name =
            [plain].into_iter().chain([Role::Address, Role::Page, Role::Reference].map(with_role));
        let found = by_name
            .find(|found| !found.is_empty())
            .unwrap_or_else(|| self.addresses_by_values(numeric.clone()));
        match found[..] {
            [] => Ok(self.free.first().copied().unwrap_or(0)), // Parsing the rows reports the error.
            [one] => Ok(one),
            _ => {
                let list = if self.head.header.is_none() {
                    ", or format=\"list\" if every field is a reference"
                } else {
                    ""
                };
                let choices = self.choices("address", &found);
                Err(TraceError::doubt(
                    "address",
                    format!("several columns may hold the addresses; pass {choices}{list}"),
                ))
            }
        }
    }

    /// Leaves out those of the `numeric` columns that are flags, sizes, counters or optional values.
    fn addresses_by_values(&self, numeric: Vec<usize>) -> Vec<usize> {
        if let [first, second, ..] = numeric[..]
            && self.starts_like_dinero(first)
            && self.has_hexadecimals(second)
        {
            return vec![second];
        }
        let has_hexadecimals = numeric.iter().any(|column| self.has_hexadecimals(*column));
        let has_wide = numeric.iter().any(|column| self.is_wide(*column));
        let most = numeric.iter().map(|column| self.head.column(*column).count()).max().unwrap_or(0);
        let longest = |column: usize| self.head.column(column).map(<[u8]>::len).max().unwrap_or(0);
        let has_long = numeric.iter().any(|column| self.has_hexadecimals(*column) && longest(*column) > 3);
        let is_plausible = |column: &usize| {
            let parse = |text| values::address(text, Base::Ten, self.head.delimiter);
            let numbers: Vec<u64> = self.head.column(*column).filter_map(parse).collect();
            if 10 * self.head.column(*column).count() < 9 * most || has_long && longest(*column) <= 2 {
                return false;
            }
            if has_hexadecimals {
                return self.has_hexadecimals(*column) || self.is_wide(*column) && !numbers.is_sorted();
            }
            let is_size = |number: &u64| *number <= 2 || *number <= 64 && number.is_power_of_two();
            let are_flags = numeric.len() == 2 && numbers.iter().all(|number| *number <= 1);
            !(are_flags || has_wide && numbers.iter().all(is_size))
        };
        let found: Vec<usize> = numeric.iter().copied().filter(is_plausible).collect();
        if found.is_empty() { numeric } else { found }
    }

    fn tool(&self, address: usize, kind: Option<usize>) -> Option<Tool> {
        let kind = kind.filter(|kind| address.checked_sub(1) == Some(*kind) && address < self.head.width)?;
        if kind == 1 && self.head.is_mostly(0, |text| is_numeric(text) && text.ends_with(b":")) {
            return Some(Tool::Pin);
        }
        (self.starts_like_dinero(kind) && self.role(address).is_none()).then_some(Tool::Dinero)
    }
}
