//! Notices of crashes: whoever watches a node is told when it has crashed, as late as it wanted and never wrongly.

use distlab_data::{Deserialize, Serialize};

use super::{Event, World};
use crate::SortedMap;
use crate::protocol::{NodeId, Protocol, Time};

/// Who is to be told of whose crashes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Watchers {
    /// By who is watched.
    of: SortedMap<NodeId, Vec<Watcher>>,
    /// Who has begun to watch whom in the handler that runs, or has just run.
    new: Vec<(Watcher, NodeId)>,
}

/// A node in one of its lives: a crash ends its watching.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Watcher {
    node: NodeId,
    incarnation: u32,
    /// How long after a crash it is told.
    after: Time,
}

impl Watchers {
    /// A node in one of its lives wants to be told of crashes of another one, or not any more.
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

    /// Whether somebody has just begun to watch.
    #[inline]
    pub fn has_new(&self) -> bool {
        !self.new.is_empty()
    }
}

impl<P: Protocol> World<P> {
    /// Whoever watches a node is told that it has crashed.
    pub(super) fn tell_of_crash(&mut self, id: NodeId) {
        let Some(mut watchers) = self.core.watchers.of.remove(&id) else { return };
        watchers.retain(|it| self.is_current(it.node, it.incarnation));
        watchers.iter().for_each(|it| self.notify(*it, id));
        self.core.watchers.of.insert(id, watchers);
    }

    /// Whoever has begun to watch a node that is down is told of that.
    #[cold]
    pub(super) fn tell_new_watchers(&mut self) {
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

    /// Who watches whom, as (watcher, watched).
    pub(super) fn watching(&self) -> Vec<(NodeId, NodeId)> {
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

    /// Watches a node, and notes what it is told.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    struct Guard {
        told: Vec<(NodeId, u32, i64)>,
    }

    impl Protocol for Guard {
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
        /// Somebody says whether to watch.
        fn on_message(&mut self, cx: &mut Cx<'_, Self>, _: NodeId, watch: bool) {
            if watch { cx.watch(NodeId(0), 3 * MS) } else { cx.unwatch(NodeId(0)) }
        }
        fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
            self.told.push((node, incarnation, cx.now() / MS as i64));
        }
    }

    fn world() -> World<Guard> {
        let mut world = World::new(Config { trace: TraceLevel::Full, ..Config::default() });
        for id in 0..3 {
            world.spawn(&format!("n{id}"), Guard { told: vec![] }).unwrap();
        }
        world.run_until(MS).unwrap();
        world
    }

    /// Applies faults to node 0, or to who is named, each at its time in ms.
    fn run(world: &mut World<Guard>, faults: &[(Time, Fault)]) {
        for (at, fault) in faults {
            world.schedule(at * MS, fault.clone()).unwrap();
        }
        world.run_until(1_000 * MS).unwrap();
    }

    fn told(world: &World<Guard>, node: u32) -> Vec<(u32, i64)> {
        world.node(NodeId(node)).state().unwrap().told.iter().map(|(_, life, at)| (*life, *at)).collect()
    }

    fn recover(node: u32) -> Fault {
        Fault::Recover { node: NodeId(node) }
    }

    #[test]
    fn every_crash_is_told_once_and_nothing_else_is() {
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
        assert_eq!(told(&world, 1), [(1, 30), (2, 35)]);
        assert_eq!(told(&world, 1), told(&world, 2));
        let rows = world.trace().rows().filter(|row| row.kind == RowKind::Notice);
        assert_eq!(
            rows.map(|row| (row.node.0, row.peer.0)).collect::<Vec<_>>(),
            [(1, 0), (2, 0), (1, 0), (2, 0)]
        );
    }

    #[test]
    fn who_begins_to_watch_is_told_of_who_is_down() {
        let mut world = world();
        world.inject(NodeId(2), NodeId(2), false).unwrap();
        run(&mut world, &[(20, Fault::crash(NodeId(0)))]);
        assert_eq!(told(&world, 2), []);
        world.inject(NodeId(2), NodeId(2), true).unwrap();
        world.run_until(2_000 * MS).unwrap();
        assert_eq!(told(&world, 2), [(1, 1_003)]);
    }

    #[test]
    fn a_crash_ends_watching_and_what_was_on_its_way() {
        let mut world = world();
        run(&mut world, &[(20, Fault::crash(NodeId(0))), (25, Fault::crash(NodeId(1))), (26, recover(1))]);
        assert_eq!(told(&world, 1), [(1, 36)], "it watches again, and is told anew");
        assert_eq!(told(&world, 2), [(1, 30)]);
    }

    #[test]
    fn a_node_that_never_came_up_is_down_too() {
        let mut world = world();
        let id = world.spawn("late", Guard { told: vec![] }).unwrap();
        world.core.watchers.set((NodeId(1), 1), id, Some(MS));
        world.tell_new_watchers();
        world.apply(&Fault::crash(id)).unwrap();
        world.run_until(100 * MS).unwrap();
        assert_eq!(told(&world, 1), [(0, 2)]);
    }
}
