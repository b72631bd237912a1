//! What the first rows of a table tell about all of it: what stands between fields, where the references begin, which
//! column is which, and how addresses are written. Nothing is guessed that could as well be something else.
use super::csv::{Base, Column, Fields, Table, address, looks_hexadecimal};
use super::error::{Place, TraceError};
use super::reader::{line_length, trimmed};
use super::stream::LONGEST_LINE;

/// So many rows are looked at, and so many of them may stand above the header.
const SAMPLE: usize = 200;
const MOST_TITLES: usize = 20;

/// What may stand between fields.
const DELIMITERS: [u8; 4] = [b',', b';', b'\t', b'|'];

/// Names of columns of addresses, without what is no letter; any name with `addr` or `adres` in it is one, too.
const NAMES: [&str; 20] = [
    "va",
    "ea",
    "page",
    "pages",
    "pageno",
    "pagenumber",
    "vpage",
    "virtualpage",
    "vpn",
    "ref",
    "refs",
    "reference",
    "references",
    "ptr",
    "pointer",
    "lba",
    "block",
    "key",
    "object",
    "objid",
];

/// Numbers of the columns that matter.
#[derive(Clone, Copy, Debug)]
pub(super) struct Places {
    pub address: usize,
    pub kind: Option<usize>,
    pub size: Option<usize>,
}

/// How a table is laid out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub delimiter: u8,
    pub places: Places,
    pub base: Base,
    /// How many lines come before the references.
    pub skipped_lines: usize,
}

/// A row with the number of its line, from 0 on.
type Row<'a> = (usize, &'a [u8]);

/// The fields of a row, without their quotes.
type Cells = Vec<Vec<u8>>;

/// The layout of the table that begins with `block`, behind so many lines; `None` if nothing stands there.
pub(super) fn find(table: &Table, block: &[u8], lines: u64) -> Result<Option<Layout>, TraceError> {
    let rows = sample(block);
    let Some(&(number, row)) = rows.first() else { return Ok(None) };
    let delimiter = table.delimiter.map_or_else(|| delimiter(&rows), Ok)?;
    let cells: Vec<Cells> = rows.iter().map_while(|(_, row)| cells(row, delimiter)).collect();
    if let (true, Err(allowed)) = (cells.is_empty(), Fields::default().split(row, delimiter)) {
        return Err(TraceError::malformed(Place::Line(lines + number as u64 + 1), row, allowed));
    }
    let head = Head { table, delimiter, width: usual(cells.iter().map(Vec::len)).1, cells: &cells };
    let (header, first) = head.header()?;
    let places = head.places(header)?;
    let marks = cells.iter().skip(first).filter_map(|row| row.get(places.address));
    let hexadecimal = table.base == Base::Told && marks.into_iter().any(|it| looks_hexadecimal(it));
    let base = if hexadecimal { Base::Sixteen } else { table.base };
    let skipped_lines = first.checked_sub(1).map_or(0, |it| rows[it].0 + 1);
    Ok(Some(Layout { delimiter, places, base, skipped_lines }))
}

/// The first rows with something in them.
fn sample(block: &[u8]) -> Vec<Row<'_>> {
    let (mut rows, mut rest, mut number) = (Vec::new(), block, 0);
    while !rest.is_empty() && rows.len() < SAMPLE {
        let (line, behind) = rest.split_at(line_length(rest));
        let row = trimmed(line);
        if row.len() > LONGEST_LINE {
            break;
        }
        if row.iter().any(|it| !it.is_ascii_whitespace() && !DELIMITERS.contains(it)) {
            rows.push((number, row));
        }
        (rest, number) = (behind, number + 1);
    }
    rows
}

fn cells(row: &[u8], delimiter: u8) -> Option<Cells> {
    let mut fields = Fields::default();
    fields.split(row, delimiter).ok()?;
    Some((0..fields.len()).filter_map(|it| fields.get(row, it)).map(<[u8]>::to_vec).collect())
}

/// How often the most usual number occurs, and that number; of equals the larger one.
fn usual(numbers: impl Iterator<Item = usize> + Clone) -> (usize, usize) {
    let count = |number| (numbers.clone().filter(|it| *it == number).count(), number);
    numbers.clone().map(count).max().unwrap_or((0, 1))
}

/// What cuts the rows into equally many fields, more than one.
fn delimiter(rows: &[Row<'_>]) -> Result<u8, TraceError> {
    let cut = |delimiter: u8| {
        let widths = rows.iter().filter_map(|(_, row)| cells(row, delimiter)).map(|it| it.len());
        let widths: Vec<usize> = widths.filter(|it| *it > 1).collect();
        (usual(widths.iter().copied()), delimiter)
    };
    let mut found = DELIMITERS.map(cut);
    found.sort_unstable();
    let [.., (second, other), (best, delimiter)] = found;
    match best {
        (0, _) => Ok(b','),
        _ if best == second => {
            let given = format!("{:?} or {:?}", char::from(other), char::from(delimiter));
            Err(TraceError::column(
                "delimiter",
                Some(&given),
                "to be said: both could stand between the fields".into(),
            ))
        }
        _ => Ok(delimiter),
    }
}

/// The first rows, cut up.
struct Head<'a> {
    table: &'a Table,
    delimiter: u8,
    /// How many fields most rows have.
    width: usize,
    cells: &'a [Cells],
}

impl Head<'_> {
    /// How many rows come before the table, of those that hold no values: titles and remarks, which fill one field, or
    /// fewer than there are and have a header behind them.
    fn titles(&self, leading: usize) -> usize {
        let is_title = |at: &usize| {
            let row = &self.cells[*at];
            let alone = row.iter().filter(|it| !it.is_empty()).count() <= 1;
            self.width > 1 && (alone || row.len() < self.width && at + 1 < leading)
        };
        (0..leading).take_while(is_title).count()
    }

    /// The row that names the columns, if one does, and the first row of references.
    fn header(&self) -> Result<(Option<usize>, usize), TraceError> {
        let named = self.named();
        if self.table.header == Some(false) {
            let allowed = || "a number, where no header names columns".to_owned();
            return match named.first() {
                Some((parameter, name)) => Err(TraceError::column(parameter, Some(name), allowed())),
                None => Ok((None, 0)),
            };
        }
        let rows = self.cells.len().min(MOST_TITLES);
        let all = |row: &Cells| named.iter().all(|(_, name)| !matches(row, name).is_empty());
        if let (false, Some(at)) = (named.is_empty(), self.cells[..rows].iter().position(all)) {
            return Ok((Some(at), at + 1));
        }
        let has_value = |row: &usize| (0..self.cells[*row].len()).any(|it| self.is_value(*row, it));
        let leading = (0..rows).take_while(|it| !has_value(it)).count();
        let first = self.titles(leading).min(self.cells.len() - 1);
        let names = match (&self.table.address, self.table.header) {
            (_, Some(header)) => header,
            _ if !named.is_empty() => true,
            (Some(Column::Number(column)), None) => {
                *column < self.cells[first].len() && !self.is_value(first, *column)
            }
            _ => first < leading,
        };
        Ok((names.then_some(first), first + usize::from(names)))
    }

    /// The columns that are asked for by name.
    fn named(&self) -> Vec<(&'static str, &str)> {
        let Table { address, kind, size, .. } = self.table;
        let name = |(parameter, column): (&'static str, _)| match column {
            &Some(Column::Name(ref name)) => Some((parameter, name.as_str())),
            _ => None,
        };
        [("address", address), ("kind", kind), ("size", size)].into_iter().filter_map(name).collect()
    }

    /// Whether a field is a value rather than the name of a column.
    fn is_value(&self, row: usize, column: usize) -> bool {
        let field = |row: &Cells| row.get(column).cloned().unwrap_or_default();
        let others = || self.cells.iter().skip(row + 1).any(|it| looks_hexadecimal(&field(it)));
        let text = field(&self.cells[row]);
        let told =
            self.table.base == Base::Sixteen && address(&text, Base::Sixteen, self.delimiter).is_some();
        told || text.first().is_some_and(u8::is_ascii_digit)
            || looks_hexadecimal(&text) && (text.len() >= 4 || others())
    }

    fn places(&self, header: Option<usize>) -> Result<Places, TraceError> {
        let find = |column: &Option<Column>, parameter: &'static str| match (column, header) {
            (None, _) => Ok(None),
            (Some(Column::Number(number)), _) => Ok(Some(*number)),
            (Some(Column::Name(name)), Some(header)) => self.column(header, parameter, name).map(Some),
            (Some(Column::Name(_)), None) => unreachable!("names need a header"),
        };
        let address = match find(&self.table.address, "address")? {
            Some(number) => number,
            None => self.addresses(header)?,
        };
        Ok(Places { address, kind: find(&self.table.kind, "kind")?, size: find(&self.table.size, "size")? })
    }

    fn column(&self, header: usize, parameter: &'static str, name: &str) -> Result<usize, TraceError> {
        match matches(&self.cells[header], name)[..] {
            [one] => Ok(one),
            [] => {
                let allowed = format!("the name of a column in the header: {}", self.names(header));
                Err(TraceError::column(parameter, Some(name), allowed))
            }
            _ => {
                let allowed = format!("a number, as several columns have that name: {}", self.names(header));
                Err(TraceError::column(parameter, Some(name), allowed))
            }
        }
    }

    /// The columns of a header, as they are shown.
    fn names(&self, header: usize) -> String {
        let names: Vec<String> = self.cells[header].iter().take(30).map(|it| quoted(it)).collect();
        let others = DELIMITERS.iter().any(|it| *it != self.delimiter && self.cells[header][0].contains(it));
        let doubt = if others && names.len() == 1 { " (or is it another `delimiter`?)" } else { "" };
        names.join(", ") + doubt
    }

    /// The column of addresses, which nobody named.
    fn addresses(&self, header: Option<usize>) -> Result<usize, TraceError> {
        if self.width == 1 {
            return Ok(0);
        }
        let Some(header) = header else { return self.addresses_by_values() };
        let names: Vec<String> = self.cells[header].iter().map(|it| letters(it)).collect();
        let those = |wanted: &dyn Fn(&str) -> bool| -> Vec<usize> {
            names.iter().enumerate().filter(|(_, it)| wanted(it)).map(|(at, _)| at).collect()
        };
        let plain = those(&|it| ["address", "addr"].contains(&it));
        let like = those(&|it| it.contains("addr") || it.contains("adres"));
        let other = those(&|it| NAMES.contains(&it));
        if self.cells.len() == header + 1 {
            return Ok(0); // nothing is in it
        }
        let numbers: Vec<usize> = (0..names.len()).filter(|it| self.holds_numbers(header + 1, *it)).collect();
        for found in [&plain, &like, &other, &numbers] {
            match found[..] {
                [] => {}
                [one] => return Ok(one),
                _ => break,
            }
        }
        let allowed = format!("the name or the number of the column of addresses: {}", self.names(header));
        Err(TraceError::column("address", None, allowed))
    }

    /// Where no header names it: the first one, unless another one looks more like it.
    fn addresses_by_values(&self) -> Result<usize, TraceError> {
        let all = 0..self.width;
        let marked = |it: usize| {
            let cells = self.cells.iter().filter_map(|row| row.get(it));
            let mut cells = cells.filter(|it| !it.is_empty()).peekable();
            cells.peek().is_some() && cells.all(|it| it.starts_with(b"0x") || looks_hexadecimal(it))
        };
        let numbers: Vec<usize> = all.filter(|it| self.holds_numbers(0, *it)).collect();
        let marks: Vec<usize> = numbers.iter().copied().filter(|it| marked(*it)).collect();
        match (&numbers[..], &marks[..]) {
            ([], _) => Ok(0), // the rows themselves say what is wrong
            ([0, ..], []) | (_, [0, ..]) => Ok(0),
            ([one], _) => Ok(*one),
            ([first, ..], [one]) if *first > 0 => Ok(*one),
            _ => {
                let row: Vec<String> = self.cells[0].iter().take(30).map(|it| quoted(it)).collect();
                let allowed = format!("the number of the column of addresses, from 0 on: {}", row.join(", "));
                Err(TraceError::column("address", None, allowed))
            }
        }
    }

    /// Whether numbers stand in a column, from a row on. A malformed one is one, too: another column is not better.
    fn holds_numbers(&self, from: usize, column: usize) -> bool {
        let mut cells = self.cells.iter().skip(from).filter_map(|row| row.get(column));
        cells.any(|it| it.first().is_some_and(u8::is_ascii_digit) || looks_hexadecimal(it))
    }
}

/// The columns of that name; of one that is written a little differently, if there is none.
fn matches(row: &Cells, name: &str) -> Vec<usize> {
    let those = |same: &dyn Fn(&[u8]) -> bool| -> Vec<usize> {
        row.iter().enumerate().filter(|(_, it)| same(it)).map(|(at, _)| at).collect()
    };
    let exact = those(&|it| it == name.as_bytes());
    if exact.is_empty() { those(&|it| it.eq_ignore_ascii_case(name.trim().as_bytes())) } else { exact }
}

fn letters(name: &[u8]) -> String {
    name.iter().filter(|it| it.is_ascii_alphabetic()).map(|it| char::from(it.to_ascii_lowercase())).collect()
}

fn quoted(field: &[u8]) -> String {
    format!("'{}'", String::from_utf8_lossy(&field[..field.len().min(40)]))
}
