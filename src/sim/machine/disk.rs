//! The simulated disk: tracks which writes are durable, and holds back the messages and replies that wait for
//! them.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

use super::backlog::{Backlog, Job, NewTimes, Slowdown};
use super::disk_variations::DiskVariations;
use super::interruption::Effects;
use crate::error::Error;
use crate::network::transfer::transfer_time;
use crate::random::distribution::Distribution;
use crate::random::rng::{Probability, Rng};
use crate::{NodeId, OpId, Order, Protocol, Storage, Time};

/// The timing and durability parameters of all disks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskModel {
    /// The duration of a sync. Writes made while a sync is in progress share the next one (group commit).
    pub sync: Distribution,
    /// Whether messages and replies wait for the sync. If `false`, a write is acknowledged immediately but
    /// becomes durable only after a sync, as when a program skips fsync.
    pub fsync: bool,
    /// The throughput in bytes per second for [`Cx::work`](crate::Cx::work), or `None` for no limit. With a
    /// limit, syncs wait in the same queue as that work.
    pub speed: Option<u64>,
}

impl Default for DiskModel {
    /// Returns a disk on which writes are durable immediately.
    fn default() -> Self {
        Self { sync: Distribution::Constant(0), fsync: true, speed: None }
    }
}

impl DiskModel {
    /// Validates the parameters.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] for the first invalid parameter.
    pub fn check(&self) -> Result<(), Error> {
        if self.speed == Some(0) {
            return Err(Error::parameter(
                "disk.speed",
                0,
                "at least 1 byte per second, or none for no limit",
            ));
        }
        Ok(self.sync.check().map_err(|it| it.within("disk.sync"))?)
    }
}

/// An outgoing message or reply that is held back until a sync completes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum HeldOutput<P: Protocol> {
    /// A message to a node.
    Send(NodeId, P::Msg),
    /// A response to a client operation.
    Reply(OpId, P::Reply),
}

/// The progress of a disk's syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncStatus {
    /// Whether a new write would have to wait for a sync before it is acknowledged.
    pub waits: bool,
    /// The number of latest writes that have not been reported as durable.
    pub unacknowledged: usize,
    /// The number of latest writes that a power loss would undo.
    pub volatile: usize,
}

/// A position in a disk's sequence of writes: the number of writes made up to some point.
pub(crate) type WriteCount = u64;

/// The sync state of one node's disk. The contents are stored separately, so that handlers can borrow them.
/// As in `Node`, the field order is fixed for cache locality.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[repr(C)]
pub(crate) struct Disk<P: Protocol> {
    written: WriteCount,
    /// Writes up to here have been reported as durable. The report may be false.
    acknowledged: WriteCount,
    /// The last completed sync covered the writes up to here, or claimed to.
    synced: WriteCount,
    /// The sync in progress, if any, covers the writes up to here.
    syncing: Option<WriteCount>,
    full: bool,
    /// Whether the node keeps real files (see `file_system.rs`).
    #[serde(skip)]
    has_files: bool,
    /// The probabilities that a write and a sync of such files fail.
    #[serde(default)]
    pub(crate) errors: (Probability, Probability),
    /// Whether a crash has interrupted the latest handler. That crash undoes exactly the writes that are not durable.
    #[serde(default)]
    pub(crate) is_interrupted: bool,
    #[serde(default)]
    pub(crate) variations: Option<Box<DiskVariations>>,
    outbox: VecDeque<(WriteCount, HeldOutput<P>)>,
    /// The undo log: the inverses of the writes that are not durable, oldest first.
    pub(crate) undo: VecDeque<(WriteCount, <P::Disk as Storage>::Write)>,
    /// The number of power losses and resets. Each one aborts the sync in progress.
    boot: u32,
    rng: Rng,
    lies: Probability,
    factor: f64,
    extra: Time,
    /// The time at which the disk finishes its queued work.
    #[serde(default)]
    free_at: Time,
    #[serde(default)]
    backlog: Backlog,
    /// The durations of the next syncs, if they were sampled in advance. Only nodes that cannot be saved do
    /// that.
    #[serde(skip)]
    planned: VecDeque<Time>,
    /// Number of writes that power losses have undone before any write was acknowledged. `None` after a wipe.
    #[serde(default)]
    discarded: Option<WriteCount>,
    /// The bytes of files that the next sync writes.
    #[serde(skip)]
    file_bytes: u64,
    /// The sum of the durations of all syncs and other work, and the end of the latest.
    #[serde(skip)]
    pub(crate) accepted: (Time, Time),
    /// The part of that sum which is not of syncs.
    #[serde(skip)]
    pub(crate) transferred: Time,
    /// The writes up to here were followed by an output that did not wait for them.
    #[serde(skip)]
    overtaken: WriteCount,
    /// If the latest power loss has undone writes, and no output had shown them: the count before the first.
    #[serde(skip)]
    pub(crate) unseen_loss: Option<WriteCount>,
}

impl<P: Protocol> Disk<P> {
    pub(crate) fn new(rng: Rng) -> Self {
        Self {
            undo: VecDeque::new(),
            written: 0,
            acknowledged: 0,
            synced: 0,
            syncing: None,
            outbox: VecDeque::new(),
            boot: 0,
            rng,
            lies: Probability::default(),
            factor: 1.0,
            extra: 0,
            full: false,
            has_files: false,
            errors: Default::default(),
            is_interrupted: false,
            variations: None,
            file_bytes: 0,
            accepted: (0, 0),
            transferred: 0,
            overtaken: 0,
            unseen_loss: None,
            free_at: 0,
            backlog: Backlog::default(),
            planned: VecDeque::new(),
            discarded: Some(0),
        }
    }

    /// Returns `true` if there were writes, and each was undone before it was acknowledged. Writes that need no
    /// sync are not counted.
    pub(crate) fn has_lost_first_writes(&self) -> bool {
        self.written > 0 && self.discarded == Some(self.written)
    }

    /// Records that the content was erased, including any acknowledged writes.
    pub(crate) fn mark_wiped(&mut self) {
        self.discarded = None;
    }

    pub(crate) fn reseed(&mut self, rng: Rng) {
        self.rng = rng;
    }

    /// Returns `true` if writes are durable as soon as they are made.
    pub(crate) fn instant(&self, model: &DiskModel) -> bool {
        self.is_instant_unvaried(model) && self.variations.as_ref().is_none_or(|varied| varied.sync.is_none())
    }

    #[inline(always)] // each handler asks, and a build for size would not inline it
    fn is_instant_unvaried(&self, model: &DiskModel) -> bool {
        matches!(model.sync, Distribution::Constant(0))
            && self.extra == 0
            && (if self.has_files { model.speed.is_none() } else { !self.full })
            && self.lies == Probability::default()
    }

    /// Returns `true` if the next write cannot be lost, and so needs no undo record.
    pub(crate) fn needs_no_undo(&self, model: &DiskModel) -> bool {
        self.undo.is_empty() && self.instant(model) && !self.is_interrupted
    }

    /// Returns `true` if no output is held back, and all writes are synced.
    pub(crate) fn is_settled(&self) -> bool {
        self.outbox.is_empty() && self.written == self.synced
    }

    /// Returns `true` if each write is durable at once, whatever a handler does.
    pub(crate) fn stays_instant(&self, model: &DiskModel) -> bool {
        self.needs_no_undo(model) && self.variations.is_none() && model.speed.is_none() && !self.full
    }

    /// Registers a write that `inverse` undoes. `handler` is the number of the event that has made it.
    pub(crate) fn wrote(&mut self, inverse: <P::Disk as Storage>::Write, model: &DiskModel, handler: u64) {
        if self.needs_no_undo(model) {
            return;
        }
        self.written += 1;
        self.undo.push_back((self.written, inverse));
        if !model.fsync {
            self.acknowledged = self.written;
        }
        if let Some(variations) = &mut self.variations {
            variations.note_write(handler, (self.synced, self.written));
        }
    }

    /// Registers a message or response of the handler of the event with this number.
    #[inline(always)]
    pub(crate) fn note_output(&mut self, handler: u64, order: Order) {
        if order != Order::AfterWrites {
            self.overtaken = self.written;
        }
        if let Some(variations) = &mut self.variations {
            variations.note_output(handler, (self.synced, self.written), order != Order::AfterWrites);
        }
    }

    /// Returns `true` if all writes so far have been reported as durable.
    pub(crate) fn durable(&self) -> bool {
        self.written == self.acknowledged
    }

    /// Holds back `held` until all writes so far are durable.
    pub(crate) fn hold(&mut self, held: HeldOutput<P>) {
        self.outbox.push_back((self.written, held));
    }

    /// Queues a read or write of `bytes` bytes, and returns the time at which event `number` completes it.
    pub(crate) fn work(&mut self, bytes: u64, model: &DiskModel, now: Time, number: u64) -> Time {
        let work = model.speed.map_or(0, |speed| transfer_time(bytes, speed));
        self.transferred = self.transferred.wrapping_add(self.slowdown().duration(work));
        self.enqueue(work, now, number)
    }

    /// Counts work that starts at `begin`, and returns its duration at the present speed.
    fn accept(&mut self, work: Time, begin: Time) -> Time {
        let duration = self.slowdown().duration(work);
        self.accepted = (self.accepted.0.wrapping_add(duration), begin.saturating_add(duration));
        duration
    }

    fn enqueue(&mut self, work: Time, now: Time, number: u64) -> Time {
        let begin = self.free_at.max(now);
        self.free_at = begin.saturating_add(self.accept(work, begin));
        self.backlog.push(now, Job { number, work, end: self.free_at });
        self.free_at
    }

    /// Starts a sync if one is needed and none is in progress. Returns the delay until event `number` completes it.
    pub(crate) fn begin_sync(
        &mut self,
        model: &DiskModel,
        now: Time,
        number: u64,
        shortest_timer: Option<Time>,
    ) -> Option<Time> {
        if self.syncing.is_some() || (self.full && !self.has_files) || self.written == self.synced {
            return None;
        }
        let is_stepwise = self.variations.as_ref().is_some_and(|varied| varied.is_stepwise);
        self.syncing = Some(if is_stepwise { self.synced + 1 } else { self.written });
        let varied = self.variations.as_ref().filter(|_| matches!(model.sync, Distribution::Constant(0)));
        let duration =
            varied.and_then(|varied| varied.sync_time(shortest_timer)).or_else(|| self.planned.pop_front());
        let duration = duration.unwrap_or_else(|| model.sync.sample(&mut self.rng));
        let bytes = std::mem::take(&mut self.file_bytes);
        let Some(speed) = model.speed else { return Some(self.accept(duration, now)) };
        Some(self.enqueue(duration.saturating_add(transfer_time(bytes, speed)), now, number) - now)
    }

    /// Samples the duration of the next sync that has none yet, and returns it.
    pub(crate) fn plan_sync(&mut self, model: &DiskModel) -> Time {
        let duration = model.sync.sample(&mut self.rng);
        self.planned.push_back(duration);
        self.slowdown().duration(duration)
    }

    fn slowdown(&self) -> Slowdown {
        Slowdown { factor: self.factor, extra: self.extra }
    }

    pub(crate) fn status(&self, model: &DiskModel) -> SyncStatus {
        SyncStatus {
            waits: model.fsync && !self.needs_no_undo(model),
            unacknowledged: (self.written - self.acknowledged) as usize,
            volatile: self.undo.len(),
        }
    }

    /// Completes the sync in progress.
    pub(crate) fn end_sync(&mut self) {
        let Some(count) = self.syncing.take() else { return };
        self.synced = count;
        self.acknowledged = self.acknowledged.max(count);
        if self.rng.happens(self.lies) {
            return;
        }
        while self.undo.front().is_some_and(|(made, _)| *made <= count) {
            self.undo.pop_front();
        }
    }

    /// Removes and returns the next held message or reply, if its writes have been acknowledged. The flag says
    /// whether a write has followed it.
    pub(crate) fn release(&mut self) -> Option<(HeldOutput<P>, bool)> {
        let (count, _) = self.outbox.front()?;
        if *count > self.acknowledged {
            return None;
        }
        self.outbox.pop_front().map(|(count, held)| (held, count < self.written))
    }

    /// Returns `true` if no search has varied the disk, and its writes are not those of real files.
    pub(crate) fn is_plain(&self) -> bool {
        self.variations.is_none() && !self.has_files
    }

    /// Returns the number of writes that are not durable.
    pub(crate) fn volatile(&self) -> usize {
        self.undo.len()
    }

    /// Returns the number of writes so far, and whether only the variations let a crash interrupt the latest handler.
    pub(crate) fn latest_handler(&self, model: &DiskModel) -> (WriteCount, bool) {
        let can_interrupt = self.variations.as_ref().is_some_and(|varied| varied.can_interrupt(self.written));
        (self.written, can_interrupt && self.is_only_varied(model) && !self.is_interrupted)
    }

    /// Returns the number of acknowledged writes, and the number after the sync in progress, if any.
    pub(crate) fn sync_points(&self) -> (WriteCount, Option<WriteCount>) {
        (self.acknowledged, self.syncing)
    }

    /// Returns `true` if a crash could lose no write without the variations.
    pub(crate) fn is_only_varied(&self, model: &DiskModel) -> bool {
        self.variations.is_some() && model.fsync && self.is_instant_unvaried(model)
    }

    /// Makes durable the writes that the disk's variations let survive a power loss.
    pub(crate) fn keep_prefix(&mut self, model: &DiskModel) {
        let spares_atomic = self.is_only_varied(model);
        if let (Some(variations), Some((first, _))) = (&mut self.variations, self.undo.front()) {
            let drawn = variations.drawn.take();
            let surviving =
                drawn.unwrap_or_else(|| variations.surviving((first - 1, self.written), spares_atomic));
            self.discarded = self.discarded.filter(|_| surviving < *first);
            self.undo.retain(|(count, _)| *count > surviving);
        }
    }

    /// Decides up to which count the writes survive the present crash. `keep_prefix` then keeps exactly those.
    pub(crate) fn surviving(&mut self, model: &DiskModel, loses_power: bool) -> WriteCount {
        let (durable, spares_atomic) =
            (self.written - self.undo.len() as WriteCount, self.is_only_varied(model));
        match &mut self.variations {
            _ if !loses_power => self.written,
            Some(variations) if durable < self.written => {
                let surviving = variations.surviving((durable, self.written), spares_atomic);
                *variations.drawn.insert(surviving)
            }
            _ => durable,
        }
    }

    /// Removes and returns the next held output if it precedes the write `later`. Its own writes become durable.
    pub(crate) fn release_before(&mut self, later: WriteCount) -> Option<HeldOutput<P>> {
        let count = self.outbox.front().map(|(count, _)| *count).filter(|count| *count < later)?;
        self.undo.drain(..self.undo.partition_point(|(made, _)| *made <= count));
        self.acknowledged = self.acknowledged.max(count);
        self.release().map(|(held, _)| held)
    }

    /// Simulates a power loss by undoing the writes that are not durable. With `torn`, part of the oldest
    /// lost write may be applied again. Returns the inverses of these steps.
    pub(crate) fn lose_unsynced(
        &mut self,
        content: &mut P::Disk,
        torn: bool,
    ) -> Vec<<P::Disk as Storage>::Write> {
        self.outbox.clear();
        self.interrupt();
        self.is_interrupted = false;
        let kept = self.undo.front().map(|(first, _)| first - 1);
        self.unseen_loss = kept.filter(|kept| *kept >= self.acknowledged.max(self.overtaken));
        if self.discarded == Some(self.acknowledged) {
            self.discarded = Some(self.written);
        }
        (self.acknowledged, self.synced) = (self.written, self.written);
        let mut undone = Vec::new();
        while let Some((_, inverse)) = self.undo.pop_back() {
            undone.push(content.apply(inverse));
        }
        let rng = &mut self.rng;
        if torn
            && let Some(first) = undone.last()
            && let Some(part) = P::Disk::torn(first, &mut |n| rng.below(u64::from(n.max(1))) as u32)
        {
            undone.push(content.apply(part));
        }
        undone
    }

    /// Returns the writes and outputs that a crash in the next handler could still destroy.
    pub(crate) fn pending_effects(&self, model: &DiskModel) -> Effects {
        let held = self.outbox.iter().map(|(count, _)| self.written - count);
        Effects::after(self.undo.len(), held, self.needs_no_undo(model))
    }

    /// Makes all writes but the `latest` ones durable, in place of the sync in progress.
    pub(crate) fn sync_all_but(&mut self, latest: usize) {
        self.undo.drain(..self.undo.len() - latest);
        self.synced = self.written - latest as WriteCount;
        (self.acknowledged, self.discarded) = (self.acknowledged.max(self.synced), None);
        self.interrupt();
    }

    /// Marks all writes as durable, without a sync.
    pub(crate) fn mark_all_durable(&mut self) {
        self.undo.clear();
        (self.acknowledged, self.synced) = (self.written, self.written);
    }

    /// Aborts the sync in progress if all writes that it covers have since been marked as durable. Returns `true`
    /// if it did.
    pub(crate) fn abort_needless_sync(&mut self) -> bool {
        let is_needless = self.syncing.is_some_and(|count| count <= self.synced);
        if is_needless {
            self.interrupt();
        }
        is_needless
    }

    /// Iterates over the held messages and replies, oldest first.
    pub(crate) fn held(&self) -> impl ExactSizeIterator<Item = &HeldOutput<P>> {
        self.outbox.iter().map(|(_, held)| held)
    }

    /// Drops all held messages and replies, marks all writes as durable, and aborts the sync in progress.
    pub(crate) fn reset(&mut self) {
        self.mark_all_durable();
        self.outbox.clear();
        self.interrupt();
    }

    /// Drops the held messages and replies after a process crash. The disk keeps syncing.
    pub(crate) fn drop_held(&mut self) {
        self.planned.clear();
        self.outbox.clear();
    }

    /// Returns `true` if a power loss could still undo a write.
    pub(crate) fn is_writing(&self) -> bool {
        !self.undo.is_empty()
    }

    fn interrupt(&mut self) {
        (self.syncing, self.free_at, self.file_bytes) = (None, 0, 0);
        self.backlog.clear();
        self.planned.clear();
        self.boot += 1;
    }

    /// Returns the number of power losses and resets. Sync events carry it, so that aborted syncs can be
    /// recognized.
    pub(crate) fn boot(&self) -> u32 {
        self.boot
    }

    /// Returns `true` if a sync is in progress and there has been no power loss since `boot`.
    pub(crate) fn is_syncing(&self, boot: u32) -> bool {
        self.boot == boot && self.syncing.is_some()
    }

    /// Describes the active fault that makes the durability of writes unpredictable, or returns `None` if
    /// there is none.
    pub(crate) fn active_fault(&self) -> Option<&'static str> {
        match () {
            () if self.lies != Probability::default() => Some("its disk acknowledges syncs falsely"),
            () if self.full => Some("its disk is full"),
            () => None,
        }
    }

    /// Returns the inverses of the writes that are not durable (oldest first), how many of them the current
    /// sync covers, and each held message or reply with the number of these writes that it waits for. Returns
    /// `None` if the disk has falsely reported some of them as durable.
    #[allow(clippy::type_complexity)] // the only caller destructures the tuple
    pub(crate) fn unsynced(
        &self,
    ) -> Option<(Vec<<P::Disk as Storage>::Write>, u32, Vec<(u32, HeldOutput<P>)>)> {
        let durable = self.written - self.undo.len() as WriteCount;
        if self.synced != durable {
            return None;
        }
        let ahead = |count: WriteCount| count.saturating_sub(durable) as u32;
        let undo = self.undo.iter().map(|(_, inverse)| inverse.clone()).collect();
        let held = self.outbox.iter().map(|(count, held)| (ahead(*count), held.clone())).collect();
        Some((undo, self.syncing.map_or(0, ahead), held))
    }

    pub(crate) fn set_lies(&mut self, lies: Probability) {
        self.lies = lies;
    }

    /// Changes the speed of the disk, and returns the new ends of the work in its queue.
    pub(crate) fn set_slow(&mut self, now: Time, new: Slowdown) -> NewTimes {
        let old = self.slowdown();
        (self.factor, self.extra) = (new.factor, new.extra);
        let ends = self.backlog.change_speed(now, old, new);
        self.free_at = ends.values().next_back().copied().unwrap_or(self.free_at);
        ends
    }

    /// Adds bytes of files to the next sync. Returns `true` if the disk is full.
    pub(crate) fn use_for_files(&mut self, bytes: u64) -> bool {
        (self.has_files, self.file_bytes) = (true, self.file_bytes.saturating_add(bytes));
        self.full
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full
    }

    pub(crate) fn set_full(&mut self, full: bool) {
        self.full = full;
    }
}
