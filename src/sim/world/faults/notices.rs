//! Crash notifications: a perfect failure detector that reports each crash to the watchers after their chosen
//! delay.

use distlab_data::{Deserialize, Serialize};

use crate::SortedMap;
use crate::world::{Event, World};
use crate::{NodeId, Protocol, Time};

/// The subscriptions to crash notifications.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Watchers {
    /// The watchers of each watched node.
    of: SortedMap<NodeId, Vec<Watcher>>,
    /// The subscriptions made by the current handler, which have not yet been checked for targets that are
    /// already down.
    new: Vec<(Watcher, NodeId)>,
}

/// A subscriber. The subscription ends when this incarnation of the node crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Watcher {
    node: NodeId,
    incarnation: u32,
    /// The delay between a crash and its notification, in nanoseconds.
    after: Time,
}

impl Watchers {
    /// Subscribes an incarnation of a node to the crashes of `watched`, or unsubscribes it if `after` is
    /// `None`.
    pub fn set(&mut self, (node, incarnation): (NodeId, u32), watched: NodeId, after: Option<Time>) {
        let all = self.of.entry(watched).or_default();
        all.retain(|it| it.node != node);
        self.new.retain(|(it, of)| (it.node, *of) != (node, watched));
        if let Some(after) = after {
            let watcher = Watcher { node, incarnation, after };
            all.push(watcher);
            self.new.push((watcher, watched));
        }
    }

    /// Returns `true` if the current handler has added a subscription.
    #[inline]
    pub fn has_new(&self) -> bool {
        !self.new.is_empty()
    }
}

impl<P: Protocol> World<P> {
    /// Schedules a notification of the crash of `id` for each of its watchers.
    pub(super) fn notify_watchers(&mut self, id: NodeId) {
        let Some(mut watchers) = self.core.watchers.of.remove(&id) else { return };
        watchers.retain(|it| self.is_current(it.node, it.incarnation));
        watchers.iter().for_each(|it| self.notify(*it, id));
        self.core.watchers.of.insert(id, watchers);
    }

    /// Schedules notifications for the new subscriptions whose target is already down.
    #[cold]
    pub(crate) fn notify_new_watchers(&mut self) {
        for (watcher, of) in std::mem::take(&mut self.core.watchers.new) {
            if self.nodes.get(of.index()).is_some_and(|it| it.machine.down) {
                self.notify(watcher, of);
            }
        }
    }

    fn notify(&mut self, to: Watcher, of: NodeId) {
        let Watcher { node, incarnation, after } = to;
        let life = self.nodes[of.index()].machine.incarnation;
        let at = self.core.now.saturating_add(after);
        self.core.queue.push(at, Event::Notice { node, incarnation, of, life });
    }

    /// Returns the active subscriptions as (watcher, watched).
    pub(crate) fn watching(&self) -> Vec<(NodeId, NodeId)> {
        let all = self.core.watchers.of.iter().flat_map(|(of, all)| all.iter().map(|it| (*it, *of)));
        all.filter(|(it, _)| self.is_current(it.node, it.incarnation)).map(|(it, of)| (it.node, of)).collect()
    }
}

#[cfg(test)]
mod tests {
    use distlab_data::{Deserialize, Serialize};

    use super::*;
    use crate::{Config, Cx, Fault, RowKind, TraceLevel};

    const MS: Time = 1_000_000;

    /// Watches node 0, and records the notifications that it receives.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    struct Subscriber {
        notices: Vec<(NodeId, u32, i64)>,
    }

    impl Protocol for Subscriber {
        type Msg = bool;
        type Timer = ();
        type Call = ();
        type Reply = ();
        type Disk = ();
        type Monitor = ();

        fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
            if cx.id != NodeId(0) {
                cx.watch(NodeId(0), 10 * MS);
            }
        }
        /// Subscribes or unsubscribes, depending on the message.
        fn on_message(&mut self, cx: &mut Cx<'_, Self>, _: NodeId, watch: bool) {
            if watch { cx.watch(NodeId(0), 3 * MS) } else { cx.unwatch(NodeId(0)) }
        }
        fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
            self.notices.push((node, incarnation, cx.now() / MS as i64));
        }
    }

    fn world() -> World<Subscriber> {
        let mut world = World::new(Config { trace: TraceLevel::Full, ..Config::default() });
        for id in 0..3 {
            world.spawn(&format!("n{id}"), Subscriber { notices: vec![] }).unwrap();
        }
        world.run_until(MS).unwrap();
        world
    }

    /// Injects each fault at its time in milliseconds, and runs the world until 1 s.
    fn run(world: &mut World<Subscriber>, faults: &[(Time, Fault)]) {
        for (at, fault) in faults {
            world.schedule(at * MS, fault.clone()).unwrap();
        }
        world.run_until(1_000 * MS).unwrap();
    }

    fn notices(world: &World<Subscriber>, node: u32) -> Vec<(u32, i64)> {
        world.node(NodeId(node)).state().unwrap().notices.iter().map(|(_, life, at)| (*life, *at)).collect()
    }

    fn recover(node: u32) -> Fault {
        Fault::Recover { node: NodeId(node) }
    }

    #[test]
    fn each_crash_is_reported_once_and_pauses_are_not() {
        let mut world = world();
        let killed = Fault::Crash { node: NodeId(0), lose_unsynced: false, torn: false, corrupt: false };
        let pause = Fault::Pause { node: NodeId(0) };
        let crash = Fault::crash(NodeId(0));
        run(
            &mut world,
            &[
                (20, crash.clone()),
                (21, crash),
                (22, recover(0)),
                (25, killed),
                (50, recover(0)),
                (60, pause),
            ],
        );
        assert_eq!(notices(&world, 1), [(1, 30), (2, 35)]);
        assert_eq!(notices(&world, 1), notices(&world, 2));
        let rows = world.trace().rows().filter(|row| row.kind == RowKind::Notice);
        assert_eq!(
            rows.map(|row| (row.node.0, row.peer.0)).collect::<Vec<_>>(),
            [(1, 0), (2, 0), (1, 0), (2, 0)]
        );
    }

    #[test]
    fn a_new_watcher_is_notified_if_its_target_is_down() {
        let mut world = world();
        world.inject(NodeId(2), NodeId(2), false).unwrap();
        run(&mut world, &[(20, Fault::crash(NodeId(0)))]);
        assert_eq!(notices(&world, 2), []);
        world.inject(NodeId(2), NodeId(2), true).unwrap();
        world.run_until(2_000 * MS).unwrap();
        assert_eq!(notices(&world, 2), [(1, 1_003)]);
    }

    #[test]
    fn a_watchers_crash_cancels_its_subscriptions_and_notices() {
        let mut world = world();
        run(&mut world, &[(20, Fault::crash(NodeId(0))), (25, Fault::crash(NodeId(1))), (26, recover(1))]);
        assert_eq!(
            notices(&world, 1),
            [(1, 36)],
            "the restarted node subscribes again and gets a new notification"
        );
        assert_eq!(notices(&world, 2), [(1, 30)]);
    }

    #[test]
    fn a_crash_before_the_first_start_is_reported() {
        let mut world = world();
        let id = world.spawn("late", Subscriber { notices: vec![] }).unwrap();
        world.core.watchers.set((NodeId(1), 1), id, Some(MS));
        world.notify_new_watchers();
        world.apply(&Fault::crash(id)).unwrap();
        world.run_until(100 * MS).unwrap();
        assert_eq!(notices(&world, 1), [(0, 2)]);
    }
}
