//! Reads the siblings of early versions of distlab, whose files share the whole list instead of the single versions.
use std::sync::Arc;

use serde::Deserializer;

use super::Saved;

/// Reads a list of versions, whether or not it is shared.
pub(super) fn read_list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<Vec<Saved>>, D::Error> {
    distlab_data::shared::deserialize(deserializer)
}
