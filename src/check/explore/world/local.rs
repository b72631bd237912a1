//! The local state of a node in the model: its protocol state, its disk with the unsynced writes, and its
//! timers. It contains no timestamps or event ids, so that equivalent nodes compare equal.
use std::collections::BTreeSet;

use distlab_sim::{HeldOutput, NodeId, NodeSnapshot, Protocol, Span, Storage, Time, World, WorldSnapshot};

/// Maximum number of armed timers per node, so that a set of timers fits in a `u64`.
pub(super) const MAX_TIMERS: usize = 64;

/// The local state of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Local<P: Protocol> {
    pub node: NodeId,
    pub phase: Phase,
    /// Whether the node is down because its process was killed before the search. Its operating system then
    /// responds to messages.
    pub killed: bool,
    /// Number of starts since the beginning of the search, or only its parity: see `incarnations.rs`.
    pub starts: u32,
    pub state: Option<P>,
    pub disk: P::Disk,
    /// The undo records of the writes that are not durable yet, oldest first.
    pub unsynced: Vec<<P::Disk as Storage>::Write>,
    /// Number of `unsynced` writes that the sync in progress covers; 0 if there is no such sync.
    pub syncing: u32,
    /// Whether each sync covers only one write, so that a crash can keep any prefix of them.
    pub syncs_stepwise: bool,
    /// Whether a crash has interrupted the latest handler. It is the next step, and undoes the `unsynced` writes.
    pub is_interrupted: bool,
    /// Number of `unsynced` writes that an output has overtaken; `None` unless the monitor needs to know.
    pub overtaken: Option<u32>,
    /// The held-back messages and responses in order, each with the number of `unsynced` writes that it waits
    /// for.
    pub held: Vec<(u32, HeldOutput<P>)>,
    /// The armed timers, sorted by name.
    pub timers: Vec<Armed<P::Timer>>,
    /// The nodes whose crashes this node is notified of.
    pub watches: BTreeSet<NodeId>,
    /// The pending crash notices as `(node, incarnation)`, sorted.
    pub notices: Vec<(NodeId, u32)>,
}

/// Whether a node is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// The node has not started yet.
    Waiting,
    Up,
    Down,
}

/// An armed timer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Armed<T> {
    pub name: T,
    /// The timer's maximum delay, measured from when it was armed. A timer that is armed later with at least
    /// this delay must fire after this one.
    pub latest: Time,
    /// Bit set of the indices of the timers that must fire before this one.
    pub after: u64,
    /// `true` if the timer signals the completion of asynchronous work, such as disk I/O. It can then fire at
    /// any time, and does not count against the budget of timeouts.
    pub work: bool,
}

impl<P: Protocol> Local<P> {
    /// Converts the nodes of a simulated world, given its snapshot.
    pub fn all(world: &World<P>, snapshot: &WorldSnapshot<P>) -> Vec<Self> {
        let convert = |(node, simulated)| {
            let mut local = Self::of(node, simulated);
            (local.killed, local.syncs_stepwise) = (world.node(node).is_killed(), world.syncs_stepwise(node));
            local.overtaken = world.forgets_interrupted_handlers(node).then_some(0);
            let watches = snapshot.watching.iter().filter(|(watcher, _)| *watcher == node);
            local.watches.extend(watches.map(|(_, of)| *of));
            let notices = snapshot.notices.iter().filter(|(watcher, ..)| *watcher == node);
            local.notices.extend(notices.map(|(_, of, incarnation)| (*of, *incarnation)));
            local.notices.sort_unstable();
            local.begin_sync(); // the simulator's sync may cover none of these writes, after an edit
            local
        };
        (0..).map(NodeId).zip(&snapshot.nodes).map(convert).collect()
    }

    fn of(node: NodeId, moment: &NodeSnapshot<P>) -> Self {
        let phase = match (moment.unstarted, &moment.state) {
            (_, Some(_)) => Phase::Up,
            (true, None) => Phase::Waiting,
            (false, None) => Phase::Down,
        };
        // A timer precedes another if it is certainly due earlier, or at the same time with a lower event
        // number.
        let before = |at: usize, other: usize| {
            let (one, other) = (&moment.timers[at], &moment.timers[other]);
            one.latest < other.earliest || one.latest == other.earliest && one.number < other.number
        };
        let after = |at: usize| {
            let first = (0..moment.timers.len()).filter(|other| before(*other, at));
            first.fold(0, |set, other| set | 1 << (other % MAX_TIMERS))
        };
        let timers = moment.timers.iter().enumerate().map(|(at, timer)| Armed {
            name: timer.name.clone(),
            latest: timer.latest,
            after: if timer.work { 0 } else { after(at) },
            work: timer.work,
        });
        Self {
            node,
            phase,
            killed: false,
            starts: 0,
            state: moment.state.clone(),
            disk: moment.disk.clone(),
            unsynced: moment.unsynced.clone(),
            syncing: moment.syncing,
            syncs_stepwise: false,
            is_interrupted: false,
            overtaken: None,
            held: moment.held.clone(),
            timers: timers.collect(),
            watches: BTreeSet::new(),
            notices: Vec::new(),
        }
    }

    /// Returns `true` if a timer drives background activity, which no operation waits for. It does not fire
    /// while that is so, but stays armed, because the answer can change with the node's state.
    fn is_background(&self, timer: &Armed<P::Timer>) -> bool {
        self.state.as_ref().is_some_and(|state| state.is_background_timer(&timer.name))
    }

    /// Removes the order between background timers and all others, so that no timer waits for one.
    pub fn unorder_background_timers(&mut self) {
        for at in 0..self.timers.len() {
            if self.is_background(&self.timers[at]) {
                (self.timers[at].latest, self.timers[at].after) = (Time::MAX, 0);
                self.timers.iter_mut().for_each(|other| other.after &= !bit(at));
            }
        }
    }

    /// Starts a sync if there are unsynced writes and no sync is in progress.
    pub fn begin_sync(&mut self) {
        if self.syncing == 0 {
            self.syncing = (self.unsynced.len() as u32).min(if self.syncs_stepwise { 1 } else { u32::MAX });
        }
    }

    /// Completes the sync in progress and starts the next one if needed. Returns the messages and responses
    /// that it releases.
    pub fn end_sync(&mut self) -> Vec<HeldOutput<P>> {
        let durable = std::mem::take(&mut self.syncing);
        self.unsynced.drain(..durable as usize);
        self.overtaken = self.overtaken.map(|count| count.saturating_sub(durable));
        for (waits, _) in &mut self.held {
            *waits = waits.saturating_sub(durable);
        }
        let free = self.held.iter().take_while(|(waits, _)| *waits == 0).count();
        self.begin_sync();
        self.held.drain(..free).map(|(_, held)| held).collect()
    }

    /// Simulates a power failure, which rolls back the unsynced writes. Returns the undo records of the
    /// rollback, for the invariant monitor.
    pub fn crash(&mut self) -> Vec<<P::Disk as Storage>::Write> {
        (self.phase, self.is_interrupted) = (Phase::Down, false);
        self.state = None;
        self.timers.clear();
        self.watches.clear();
        self.notices.clear();
        self.held.clear();
        (self.syncing, self.overtaken) = (0, self.overtaken.and(Some(0)));
        let disk = &mut self.disk;
        self.unsynced.drain(..).rev().map(|inverse| disk.apply(inverse)).collect()
    }

    /// Returns the crash notices that can be delivered next. Notices about the same node arrive in order.
    pub fn next_notices(&self) -> impl Iterator<Item = (NodeId, u32)> {
        let first = |at: &usize| *at == 0 || self.notices[at - 1].0 != self.notices[*at].0;
        (0..self.notices.len()).filter(first).map(|at| self.notices[at])
    }

    /// Returns the indices of the timeouts that can fire next, because no other timer must precede them.
    pub fn due(&self) -> impl Iterator<Item = usize> {
        self.foreground_timers().filter(|(_, it)| it.after == 0 && !it.work).map(|(at, _)| at)
    }

    /// Returns the indices of the timers that signal the completion of work.
    pub fn work(&self) -> impl Iterator<Item = usize> {
        let work = self.timers.iter().enumerate().filter(|(_, it)| it.work && !self.is_background(it));
        work.map(|(at, _)| at)
    }

    /// Returns the timers that are not background activity, with their indices.
    pub fn foreground_timers(&self) -> impl Iterator<Item = (usize, &Armed<P::Timer>)> {
        self.timers.iter().enumerate().filter(|(_, timer)| !self.is_background(timer))
    }
}

/// Arms a timer, replacing an earlier one of the same name. `now` holds the timers that the current handler
/// has armed, with their ranges of delays.
pub(super) fn arm<T: Ord + Clone>(timers: &mut Vec<Armed<T>>, now: &mut Vec<(T, Span)>, name: T, span: Span) {
    disarm(timers, now, &name);
    let at = timers.binary_search_by(|it| it.name.cmp(&name)).unwrap_or_else(|at| at);
    let mut after = 0;
    for (index, earlier) in timers.iter_mut().enumerate() {
        if earlier.latest <= span.min {
            after |= bit(index);
        }
        // If one handler armed both, the new timer precedes an earlier one that is certainly due later.
        let same_time = now.iter().find(|(other, _)| *other == earlier.name);
        let precedes = same_time.is_some_and(|(_, other)| span.max < other.min);
        earlier.after = insert_bit(earlier.after, at) | if precedes { bit(at) } else { 0 };
    }
    now.push((name.clone(), span));
    timers.insert(at, Armed { name, latest: span.max, after: insert_bit(after, at), work: false });
}

/// Arms a timer that signals the completion of work.
pub(super) fn await_done<T: Ord + Clone>(timers: &mut Vec<Armed<T>>, now: &mut Vec<(T, Span)>, name: T) {
    arm(timers, now, name.clone(), Span { min: 0, max: Time::MAX });
    if let Ok(at) = timers.binary_search_by(|it| it.name.cmp(&name)) {
        (timers[at].after, timers[at].work) = (0, true);
    }
}

/// Cancels a timer if it is armed.
pub(super) fn disarm<T: Ord>(timers: &mut Vec<Armed<T>>, now: &mut Vec<(T, Span)>, name: &T) {
    if let Ok(at) = timers.binary_search_by(|it| it.name.cmp(name)) {
        now.retain(|(other, _)| other != name);
        remove(timers, at);
    }
}

/// Removes the timer at index `at`, and returns its name.
pub(super) fn remove<T>(timers: &mut Vec<Armed<T>>, at: usize) -> T {
    let removed = timers.remove(at);
    timers.iter_mut().for_each(|it| it.after = remove_bit(it.after, at));
    removed.name
}

/// Returns the bit set that contains only `index`, or the empty set if `index` is too large. In that case the
/// search fails with `Failure::Timers` after the handler.
fn bit(index: usize) -> u64 {
    1_u64.checked_shl(index as u32).unwrap_or(0)
}

/// Shifts the members of a bit set to make room for a timer inserted at index `at`.
fn insert_bit(set: u64, at: usize) -> u64 {
    let low = bit(at).wrapping_sub(1);
    set & low | (set & !low) << 1
}

/// Removes index `at` from a bit set, and shifts the higher members down.
fn remove_bit(set: u64, at: usize) -> u64 {
    let low = bit(at).wrapping_sub(1);
    set & low | set >> 1 & !low
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn predecessors<'a>(timers: &[Armed<&'a str>], name: &str) -> Vec<&'a str> {
        let it = timers.iter().find(|it| it.name == name).unwrap();
        timers.iter().enumerate().filter(|(at, _)| it.after & 1 << at != 0).map(|(_, it)| it.name).collect()
    }

    #[test]
    fn a_timer_waits_for_earlier_timers_that_are_certainly_due_first() {
        let (mut timers, span) = (Vec::new(), |min, max| Span { min, max });
        arm(&mut timers, &mut vec![], "long", span(5, 20));
        arm(&mut timers, &mut vec![], "short", span(1, 5));
        assert_eq!(predecessors(&timers, "long"), [""; 0], "it was armed an unknown time ago");
        arm(&mut timers, &mut vec![], "later", span(5, 9));
        assert_eq!(predecessors(&timers, "later"), ["short"]);
        arm(&mut timers, &mut vec![], "short", span(1, 5));
        assert_eq!(predecessors(&timers, "later"), [""; 0], "arming a timer again resets its order");
        arm(&mut timers, &mut vec![], "last", span(20, 20));
        assert_eq!(predecessors(&timers, "last"), ["later", "long", "short"]);
        disarm(&mut timers, &mut vec![], &"long");
        assert_eq!(predecessors(&timers, "last"), ["later", "short"]);
    }

    #[test]
    fn timers_armed_by_one_handler_are_ordered_by_their_spans() {
        let (mut timers, mut now) = (Vec::new(), Vec::new());
        arm(&mut timers, &mut now, "long", Span::exactly(9));
        arm(&mut timers, &mut now, "short", Span::exactly(3));
        arm(&mut timers, &mut now, "equal", Span::exactly(9));
        assert_eq!(predecessors(&timers, "long"), ["short"]);
        assert_eq!(predecessors(&timers, "equal"), ["long", "short"]);
        assert_eq!(predecessors(&timers, "short"), [""; 0]);
    }

    proptest! {
        /// Compares with real time: when due times are drawn from the spans, no timer is due before one that
        /// is recorded as preceding it.
        #[test]
        fn recorded_order_never_contradicts_real_time(
            script in prop::collection::vec((0u64..5, 0u8..5, 0u64..8, 0u64..8, 0.0f64..1.0), 1..30)
        ) {
            let (mut timers, mut now, mut clock) = (Vec::new(), Vec::new(), 0);
            let mut due: std::collections::BTreeMap<u8, (u64, usize)> = Default::default();
            for (number, (passes, name, min, width, draw)) in script.into_iter().enumerate() {
                if passes > 0 {
                    now.clear();
                    clock += passes;
                    // Timers that were due before the current time have fired.
                    let over: Vec<u8> = due.iter().filter(|(_, (at, _))| *at < clock).map(|(it, _)| *it).collect();
                    for name in over {
                        due.remove(&name);
                        disarm(&mut timers, &mut now, &name);
                    }
                }
                let span = Span { min, max: min + width };
                arm(&mut timers, &mut now, name, span);
                due.insert(name, (clock + min + (draw * (width + 1) as f64) as u64, number));
                for it in &timers {
                    for (at, first) in timers.iter().enumerate() {
                        prop_assert!(it.after & 1 << at == 0 || due[&first.name] < due[&it.name]);
                    }
                }
                prop_assert!(timers.iter().any(|it| it.after == 0), "some timer can fire");
            }
        }
    }
}
