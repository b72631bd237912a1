//! A column of text in one buffer.

use rustc_hash::FxHashMap;

/// The type of a cell. Only JSON tells numbers from text.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// Text, which may still spell a number.
    Text,
    /// A number without a fraction or an exponent.
    Integer,
    /// Any other number.
    Float,
    /// No value. Its text is empty.
    Null,
    /// `true` or `false`.
    Boolean,
}

/// The cells of a column.
#[derive(Clone, Default)]
pub struct Cells {
    text: String,
    /// The offset in `text` at which each cell ends.
    ends: Vec<usize>,
    kinds: Vec<Kind>,
}

impl Cells {
    /// Appends a cell.
    pub fn push(&mut self, text: &str, kind: Kind) {
        self.text.push_str(text);
        self.ends.push(self.text.len());
        self.kinds.push(kind);
    }

    pub(crate) fn clear(&mut self) {
        self.text.clear();
        self.ends.clear();
        self.kinds.clear();
    }

    /// Returns the number of cells.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns `true` if there are no cells.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the type of each cell.
    pub fn kinds(&self) -> &[Kind] {
        &self.kinds
    }

    /// Returns the text of a cell, which is empty beyond the last one.
    pub fn text(&self, row: usize) -> &str {
        let Some(&end) = self.ends.get(row) else { return "" };
        &self.text[if row == 0 { 0 } else { self.ends[row - 1] }..end]
    }

    /// Returns the text of each cell.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).map(|row| self.text(row))
    }

    /// Returns the cells as integers, if all of them are.
    pub fn integers(&self) -> Option<Vec<i64>> {
        self.texts().map(|text| text.trim_ascii().parse().ok()).collect()
    }

    /// Returns the cells as numbers, with NaN for those that are none.
    pub fn floats(&self) -> Vec<f64> {
        self.texts().map(|text| text.trim_ascii().parse().unwrap_or(f64::NAN)).collect()
    }

    /// Returns `true` if a cell contains a comma.
    pub fn has_comma(&self) -> bool {
        memchr::memchr(b',', self.text.as_bytes()).is_some()
    }

    /// Returns whether each cell is neither empty nor a dash.
    pub fn are_present(&self) -> Vec<bool> {
        self.texts().map(|text| !matches!(text, "" | "-")).collect()
    }

    /// Returns the distinct texts in the order of their first use, and the index of each cell's text. It is
    /// fastest if neighbours are often equal, as statuses are.
    pub fn distinct(&self) -> (Vec<&str>, Vec<u32>) {
        let (mut texts, mut indices, mut last) = (Vec::<&str>::new(), FxHashMap::default(), 0_u32);
        let mut rows = Vec::with_capacity(self.len());
        for text in self.texts() {
            if texts.get(last as usize).is_none_or(|known| known.bytes().ne(text.bytes())) {
                last = *indices.entry(text).or_insert_with(|| {
                    texts.push(text);
                    texts.len() as u32 - 1
                });
            }
            rows.push(last);
        }
        (texts, rows)
    }

    /// Returns the cells for which `keep` is `true`.
    pub fn filtered(&self, keep: &[bool]) -> Self {
        let mut kept = Self::default();
        for row in (0..self.len()).filter(|&row| keep.get(row) == Some(&true)) {
            kept.push(self.text(row), self.kinds[row]);
        }
        kept
    }

    /// Splits cells such as `GET / HTTP/1.1` into methods and URLs. Both are empty for other cells.
    pub fn split_requests(&self) -> (Self, Self) {
        let (mut methods, mut urls) = (Self::default(), Self::default());
        for text in self.texts().map(str::trim) {
            let is_request = |&(method, url): &(&str, &str)| {
                let version = text[method.len() + 1 + url.len()..].strip_prefix(" HTTP/");
                !url.contains(char::is_whitespace) && version.map_or(url.starts_with('/'), is_version)
            };
            let (method, url) = crate::access::request(text).filter(is_request).unwrap_or_default();
            methods.push(method, Kind::Text);
            urls.push(url, Kind::Text);
        }
        (methods, urls)
    }
}

fn is_version(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}
