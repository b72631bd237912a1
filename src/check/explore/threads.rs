//! Work for several threads. The explorer is compiled for each model; what shares work out stands here, once.
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rayon::ThreadPool;
use rayon::prelude::*;

use super::pulse::{Meter, Pulse};
use super::report::Progress;

/// How often whoever watches the threads is told how it goes.
const LOOK: Duration = Duration::from_millis(10);

/// Does something with each of some large pieces of work, side by side.
pub(super) fn each<T: Send>(pieces: impl IntoIterator<Item = T>, work: impl Fn(T) + Sync) {
    let pieces: Vec<_> = pieces.into_iter().map(|it| Mutex::new(Some(it))).collect();
    each_number(pieces.len(), &|number| {
        let piece = pieces[number].lock().unwrap_or_else(PoisonError::into_inner).take();
        work(piece.expect("each number comes once"));
    });
}

fn each_number(count: usize, work: &(dyn Fn(usize) + Sync)) {
    (0..count).into_par_iter().for_each(work);
}

/// Lets the threads of a pool explore, and watches them.
pub(super) fn watched(
    pool: &ThreadPool,
    meter: &Meter,
    watch: &mut dyn FnMut(&Progress) -> bool,
    explore: &mut (dyn FnMut(&mut Pulse) + Send),
) {
    let (done, ended) = channel::<()>();
    pool.in_place_scope(|scope| {
        scope.spawn(move |_| {
            let _done = done; // goes when the work ends, however it does
            explore(&mut Pulse::silent(meter));
        });
        while ended.recv_timeout(LOOK) == Err(RecvTimeoutError::Timeout) {
            if !meter.cancelled() && !watch(&meter.progress()) {
                meter.cancel();
            }
        }
    });
}
