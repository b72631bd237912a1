//! Group commit: a thread writes and syncs the log, and the appends made during one sync share the next.
//!
//! While syncs are periodic or delayed, the caller writes each append to the file itself. It would otherwise stay
//! in the process's memory for long, and a kill that is meant to keep unsynced writes would lose it.

use std::mem;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::{Error, Store};

/// The time from a write to its sync, if nothing waits for syncs.
const SYNC_INTERVAL: Duration = Duration::from_secs(1);

/// The handle of a node's storage thread. Dropping it stops the thread without a further sync.
pub struct Writer {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    /// Locked before `queue`, and never during a sync of the log.
    store: Mutex<Store>,
    /// Never locked during I/O.
    queue: Mutex<Queue>,
    /// Wakes the thread after a change of `queue`.
    changed: Condvar,
    /// The first failure. No write or sync begins after it.
    failure: OnceLock<Error>,
    waits_for_sync: bool,
}

#[derive(Default)]
struct Queue {
    /// An unwritten snapshot, which precedes `pending`.
    snapshot: Option<Vec<u8>>,
    /// The body of the next record.
    pending: Vec<u8>,
    /// The latest ticket.
    appended: u64,
    /// The latest ticket that a completed sync covers.
    synced: u64,
    syncs: u64,
    /// The injected wait before each sync.
    delay: Duration,
    wants_snapshot: bool,
    stopped: bool,
}

impl Queue {
    fn is_idle(&self) -> bool {
        self.appended == self.synced && self.snapshot.is_none()
    }
}

impl Writer {
    /// Starts the thread, which calls `wake` after each sync and after a failure.
    ///
    /// Without `waits_for_sync`, an append counts as durable at once, and a sync follows within a second.
    pub fn start(store: Store, waits_for_sync: bool, wake: Box<dyn Fn() + Send>) -> Self {
        let shared = Arc::new(Shared {
            queue: Mutex::new(Queue { wants_snapshot: store.wants_snapshot(), ..Queue::default() }),
            store: Mutex::new(store),
            changed: Condvar::new(),
            failure: OnceLock::new(),
            waits_for_sync,
        });
        let worker = Arc::clone(&shared);
        let thread = thread::spawn(move || {
            if let Err(error) = worker.run(&*wake) {
                worker.fail(error);
                wake();
            }
        });
        Self { shared, thread: Some(thread) }
    }

    /// Appends bytes that survive a crash together or not at all, and returns their ticket. Tickets count from 1.
    /// An empty append only requests a sync.
    pub fn append(&self, bytes: &[u8]) -> u64 {
        let mut queue = lock(&self.shared.queue);
        let was_idle = queue.is_idle();
        queue.pending.extend_from_slice(bytes);
        queue.appended += 1;
        let ticket = queue.appended;
        let writes_through = !self.shared.waits_for_sync || !queue.delay.is_zero();
        drop(queue);
        if writes_through {
            let _ = self.shared.flush(&mut lock(&self.shared.store)); // `durable` reports a failure
        }
        if was_idle {
            self.shared.changed.notify_one();
        }
        ticket
    }

    /// Returns the highest durable ticket, or the failure that must end the node.
    pub fn durable(&self) -> Result<u64, Error> {
        self.shared.check()?;
        let queue = lock(&self.shared.queue);
        Ok(if self.shared.waits_for_sync { queue.synced } else { queue.appended })
    }

    /// Returns the number of completed syncs of the log.
    pub fn syncs(&self) -> u64 {
        lock(&self.shared.queue).syncs
    }

    /// Sets the wait before each sync, including a sync that is already waiting.
    pub fn set_delay(&self, delay: Duration) {
        lock(&self.shared.queue).delay = delay;
        self.shared.changed.notify_one();
    }

    /// Returns `true` if the log exceeds 16 MB and twice the snapshot, and no new snapshot is being written.
    pub fn wants_snapshot(&self) -> bool {
        lock(&self.shared.queue).wants_snapshot
    }

    /// Replaces the log by `state`, which must reflect exactly the appends so far.
    pub fn snapshot(&self, state: Vec<u8>) {
        let mut queue = lock(&self.shared.queue);
        queue.snapshot = Some(state);
        queue.pending.clear();
        queue.wants_snapshot = false;
        self.shared.changed.notify_one();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        lock(&self.shared.queue).stopped = true;
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn run(&self, wake: &dyn Fn()) -> Result<(), Error> {
        while self.wait_for_work() && (self.waits_for_sync || self.sleep(|_| SYNC_INTERVAL)) {
            let mut store = lock(&self.store);
            let ticket = self.flush(&mut store)?;
            let (file, end) = (Arc::clone(&store.log.file), store.end());
            drop(store);
            if !self.sleep(|queue| queue.delay) {
                break;
            }
            self.check()?;
            file.sync()?;
            lock(&self.store).mark_synced(end)?;

            let mut queue = lock(&self.queue);
            queue.synced = ticket;
            queue.syncs += 1;
            drop(queue);
            wake();
        }
        Ok(())
    }

    /// Writes the queued snapshot and appends, and returns the latest ticket that they cover.
    fn flush(&self, store: &mut Store) -> Result<u64, Error> {
        self.check()?;
        let mut queue = lock(&self.queue);
        let (snapshot, body, ticket) = (queue.snapshot.take(), mem::take(&mut queue.pending), queue.appended);
        drop(queue);
        if let Some(state) = snapshot {
            store.rotate(&state).map_err(|error| self.fail(error))?;
        }
        if !body.is_empty() {
            store.log.append(&body).map_err(|error| self.fail(error))?;
        }
        if store.wants_snapshot() {
            let mut queue = lock(&self.queue);
            queue.wants_snapshot = queue.snapshot.is_none();
        }
        Ok(ticket)
    }

    /// Waits until there is something to sync. Returns `false` if the writer was dropped.
    fn wait_for_work(&self) -> bool {
        let queue = self.changed.wait_while(lock(&self.queue), |queue| queue.is_idle() && !queue.stopped);
        !queue.unwrap_or_else(PoisonError::into_inner).stopped
    }

    /// Waits for a duration that may change meanwhile. Returns `false` if the writer was dropped.
    fn sleep(&self, duration: fn(&Queue) -> Duration) -> bool {
        let began = Instant::now();
        let mut queue = lock(&self.queue);
        loop {
            let left = duration(&queue).saturating_sub(began.elapsed());
            if queue.stopped || left.is_zero() {
                return !queue.stopped;
            }
            queue = self.changed.wait_timeout(queue, left).unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// Records a failure, and returns the first one.
    fn fail(&self, error: Error) -> Error {
        self.failure.get_or_init(|| error).clone()
    }

    fn check(&self) -> Result<(), Error> {
        self.failure.get().cloned().map_or(Ok(()), Err)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
