//! What the built-in jobs of MapReduce find in texts.

use distlab_sim::SortedSet;
use pyo3::prelude::*;

/// Adds what is here to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_function(wrap_pyfunction!(count_words, m)?)?;
    m.add_function(wrap_pyfunction!(distinct_words, m)?)?;
    m.add_function(wrap_pyfunction!(matching_lines, m)?)
}

/// The words of a text, as `str.split` finds them.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let separates = |it: char| it.is_whitespace() || ('\x1c'..='\x1f').contains(&it);
    text.split(separates).filter(|it| !it.is_empty())
}

/// Each word, and 1.
#[pyfunction]
fn count_words(text: &str) -> Vec<(&str, u8)> {
    words(text).map(|it| (it, 1)).collect()
}

/// Each word once, in order.
#[pyfunction]
fn distinct_words(text: &str) -> Vec<&str> {
    words(text).collect::<SortedSet<_>>().into_iter().collect()
}

/// The lines that contain a text.
#[pyfunction]
fn matching_lines<'a>(text: &'a str, pattern: &str) -> Vec<&'a str> {
    text.split('\n').filter(|it| it.contains(pattern)).collect()
}
