//! Thread pool helpers. They are kept non-generic where possible, because the search is compiled for each
//! model.
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use distlab_sim::parallel::in_pool;
use rayon::ThreadPool;
use rayon::prelude::*;

use super::poller::{Poller, SharedProgress};
use super::report::Progress;

/// Interval between two calls of the progress callback during a parallel search.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(10);

/// Calls `work` on each of `pieces` in parallel. Intended for a few large pieces.
pub(super) fn each<T: Send>(pieces: impl IntoIterator<Item = T>, work: impl Fn(T) + Sync) {
    let pieces: Vec<_> = pieces.into_iter().map(|it| Mutex::new(Some(it))).collect();
    each_number(pieces.len(), &|number| {
        let piece = pieces[number].lock().unwrap_or_else(PoisonError::into_inner).take();
        work(piece.expect("each piece is taken once"));
    });
}

fn each_number(count: usize, work: &(dyn Fn(usize) + Sync)) {
    in_pool(|| (0..count).into_par_iter().for_each(work));
}

/// Runs `explore` on `pool`, while the calling thread passes the progress to `watch`.
pub(super) fn watched(
    pool: &ThreadPool,
    shared: &SharedProgress,
    watch: &mut dyn FnMut(&Progress) -> bool,
    explore: &mut (dyn FnMut(&mut Poller) + Send),
) {
    let (done, ended) = channel::<()>();
    pool.in_place_scope(|scope| {
        scope.spawn(move |_| {
            let _done = done; // dropped when the search ends, also by a panic
            explore(&mut Poller::silent(shared));
        });
        while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if !shared.cancelled() && !watch(&shared.progress()) {
                shared.cancel();
            }
        }
    });
}
