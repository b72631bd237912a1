//! Upgrades the file of a folder in format 1, which holds only the numbers of starts.
use std::collections::BTreeMap;

use distlab_sim::Time;

use super::{SECOND, Stored, unix_time};

/// A time that no run in such a folder can have reached: ten years. Those runs did not record their time.
const AFTER_FORMAT_1: Time = 10 * 365 * 86_400 * SECOND;

/// Returns the contents of a file in format 1, or `None` for any other file.
pub(super) fn migrate(file: &[u8]) -> Option<Stored> {
    let boots: BTreeMap<String, u32> = serde_json::from_slice(file).ok()?;
    Some(Stored { runs: 1, clock_start: AFTER_FORMAT_1, unix_start: unix_time(), boots, ..Stored::default() })
}
