//! Asks whether the memory suffices while a value is read. A small file can describe a large table.
use std::cell::Cell;

thread_local! { static CHECK: Cell<Option<fn(usize) -> bool>> = const { Cell::new(None) } }

/// Runs `body`, in which `check` answers for [`fits`] on this thread.
pub fn checked_by<R>(check: fn(usize) -> bool, body: impl FnOnce() -> R) -> R {
    struct Restore(Option<fn(usize) -> bool>);
    impl Drop for Restore {
        fn drop(&mut self) {
            CHECK.set(self.0);
        }
    }
    let _restore = Restore(CHECK.replace(Some(check)));
    body()
}

/// Returns `false` if so many more bytes are known not to fit into memory.
pub fn fits(bytes: usize) -> bool {
    CHECK.get().is_none_or(|check| check(bytes))
}
