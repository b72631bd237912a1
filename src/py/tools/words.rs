//! The map functions of the built-in MapReduce jobs: word count, inverted index and grep.

use distlab_sim::SortedSet;
use pyo3::prelude::*;

/// Splits a text into words, like Python's `str.split`.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let separates = |it: char| it.is_whitespace() || ('\x1c'..='\x1f').contains(&it);
    text.split(separates).filter(|it| !it.is_empty())
}

/// Returns the pair `(word, 1)` for every word of `text`.
#[pyfunction]
pub fn count_words(text: &str) -> Vec<(&str, u8)> {
    words(text).map(|it| (it, 1)).collect()
}

/// Returns the distinct words of `text` in sorted order.
#[pyfunction]
pub fn distinct_words(text: &str) -> Vec<&str> {
    words(text).collect::<SortedSet<_>>().into_iter().collect()
}

/// Returns the lines of `text` that contain `pattern`.
#[pyfunction]
pub fn matching_lines<'a>(text: &'a str, pattern: &str) -> Vec<&'a str> {
    text.split('\n').filter(|it| it.contains(pattern)).collect()
}
