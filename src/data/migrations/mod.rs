//! Upgrades the containers and the bodies of files that earlier versions have saved.
//!
//! Version 0.1.0 wrote format 1, whose bodies hold no names. Only its clusters have a header.
mod positional;
mod rewriting;

pub use positional::with_names;
pub use rewriting::{Selected, Tree, rewrite};

/// Returns the body of a file that lacks the current header, or `None` if it is no saved object of this kind.
pub(crate) fn body_without_header(kind: &str, file: &[u8]) -> Option<Vec<u8>> {
    with_names(kind, file).ok()
}
