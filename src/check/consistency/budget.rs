//! Resource limits for a checker.

/// Resource limits of a check. When one is exceeded, the checker gives up and returns `ok = None`.
///
/// The core has no wall clock, so a caller implements a timeout through `stop`.
#[derive(Clone, Copy)]
pub struct Budget<'a> {
    /// Maximum number of states (configurations, decisions or assignments) to visit.
    pub states: u64,
    /// Maximum size of the tables of a search, in bytes.
    pub memory_bytes: u64,
    /// Polled every few thousand states. The check is canceled when it returns `true`.
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

impl Default for Budget<'_> {
    fn default() -> Self {
        Self { states: u64::MAX, memory_bytes: 4 << 30, stop: &|| false }
    }
}

impl std::fmt::Debug for Budget<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Budget")
            .field("states", &self.states)
            .field("memory_bytes", &self.memory_bytes)
            .finish()
    }
}
