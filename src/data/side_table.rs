//! A thread-local side table for values that are serialized and immediately deserialized again. Only their
//! index in the table is serialized.
//!
//! This avoids copying large values that only pass through, such as file contents on their way to Python.
//!
//! ```
//! use std::sync::Arc;
//! use distlab_data::side_table;
//! assert!(side_table::put(|| Arc::new(7_u8)).is_none());
//! let kept = side_table::with(|| {
//!     let number = side_table::put(|| Arc::new(7_u8)).unwrap();
//!     side_table::get(number).and_then(|it| it.downcast::<u8>().ok())
//! });
//! assert_eq!(kept.as_deref(), Some(&7));
//! ```
use std::any::Any;
use std::cell::RefCell;
use std::sync::Arc;

/// A type-erased value in the side table.
pub type ErasedValue = Arc<dyn Any + Send + Sync>;

thread_local! { static TABLE: RefCell<Option<Vec<ErasedValue>>> = const { RefCell::new(None) } }

/// Runs `body` with a new, empty side table, and then restores the previous one.
pub fn with<R>(body: impl FnOnce() -> R) -> R {
    with_table(Some(Vec::new()), body)
}

/// Runs `body` with the side table disabled, and then restores the previous one.
pub fn without<R>(body: impl FnOnce() -> R) -> R {
    with_table(None, body)
}

fn with_table<R>(table: Option<Vec<ErasedValue>>, body: impl FnOnce() -> R) -> R {
    struct Restore(Option<Vec<ErasedValue>>);
    impl Drop for Restore {
        fn drop(&mut self) {
            TABLE.set(self.0.take());
        }
    }
    let _restore = Restore(TABLE.replace(table));
    body()
}

/// Returns `true` if a side table is active on this thread.
pub fn is_open() -> bool {
    TABLE.with_borrow(Option::is_some)
}

/// Stores a value in the active side table and returns its index. Returns `None`, without calling `value`, if
/// no table is active.
pub fn put<T: Any + Send + Sync>(value: impl FnOnce() -> Arc<T>) -> Option<u64> {
    TABLE.with_borrow_mut(|table| {
        let table = table.as_mut()?;
        table.push(value());
        Some(table.len() as u64 - 1)
    })
}

/// Returns the value at index `number` of the active side table.
pub fn get(number: u64) -> Option<ErasedValue> {
    TABLE.with_borrow(|table| table.as_ref()?.get(usize::try_from(number).ok()?).cloned())
}
