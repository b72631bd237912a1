//! Runs parallel work on a thread pool that exists in this process, also after `fork()`.
//!
//! A forked child inherits the state of rayon's global pool but none of its threads, so work that is sent to
//! that pool never ends. Every use of a parallel iterator or sort must therefore go through [`in_pool`].
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use rayon::slice::ParallelSliceMut;
use rayon::{ThreadPool, ThreadPoolBuilder};

/// The minimum length of a slice that is sorted in parallel. rayon does not split shorter ones either.
const MIN_PARALLEL_SORT: usize = 2_000;

/// The id of the process that has the threads of the global pool, or 0 before its first use.
static GLOBAL_POOL_OWNER: AtomicU32 = AtomicU32::new(0);

/// The pool of a forked child, with the id of that process. It is never dropped, because a further child
/// would then signal threads that it does not have.
static CHILD_POOL: Mutex<Option<(u32, &ThreadPool)>> = Mutex::new(None);

/// Calls `work`, which may use rayon's parallel iterators, and returns its result.
///
/// # Panics
/// If the threads of a pool cannot be started, as rayon does.
pub fn in_pool<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let (mut work, mut result) = (Some(work), None);
    run(&mut || result = work.take().map(|work| work()));
    result.expect("the work was run")
}

/// Sorts `items` without preserving the order of equal ones, in parallel if there are many.
pub fn sort<T: Ord + Send>(items: &mut [T]) {
    if items.len() < MIN_PARALLEL_SORT {
        items.sort_unstable();
    } else {
        in_pool(|| items.par_sort_unstable());
    }
}

/// The non-generic part of [`in_pool`].
fn run(work: &mut (dyn FnMut() + Send)) {
    if rayon::current_thread_index().is_some() {
        return work(); // nested work stays in the pool of its caller
    }
    let process = std::process::id();
    let owner = GLOBAL_POOL_OWNER.compare_exchange(0, process, Ordering::SeqCst, Ordering::SeqCst);
    if owner.is_ok() || owner == Err(process) {
        return work();
    }
    match child_pool(process) {
        Some(pool) => pool.install(work),
        None => new_pool().install(work),
    }
}

/// Returns the pool of this forked process, or `None` if its lock is taken. Waiting for the lock could take
/// forever, since its holder may be a thread of the parent.
fn child_pool(process: u32) -> Option<&'static ThreadPool> {
    let mut known = CHILD_POOL.try_lock().ok()?;
    if known.is_none_or(|(owner, _)| owner != process) {
        let pool: &'static ThreadPool = Box::leak(Box::new(new_pool()));
        *known = Some((process, pool));
    }
    known.map(|(_, pool)| pool)
}

fn new_pool() -> ThreadPool {
    ThreadPoolBuilder::new().build().expect("the operating system starts the threads of a pool")
}
