//! Asks whether the memory suffices while a value is read. A small file can describe a large table.
use std::cell::Cell;

/// A function that returns `true` if so many more bytes fit into memory.
pub type Check = fn(usize) -> bool;

thread_local! { static CHECK: Cell<Option<Check>> = const { Cell::new(None) } }

/// Runs `body`, in which `check` answers for [`fits`] on this thread.
pub fn checked_by<R>(check: Check, body: impl FnOnce() -> R) -> R {
    struct Restore(Option<Check>);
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
