//! Tests that handlers see the same context as in the simulator, and that counterexamples are confirmed there.
use std::sync::atomic::{AtomicBool, Ordering};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Crash, Cx, Fault, Monitor, Span};

use super::*;
use distlab_check::explore::{Limits, Options, Report, Stopped, Strategy, explore};

/// Reports events to node 0 as numbers, which that node keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Reporter {
    reports_crashes: bool,
    last: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Request {
    Incarnation,
    /// Reports `FORBIDDEN` if the monotonic counter shows this value.
    Counter(i64),
    Probe(NodeId),
    /// Arms the timer, which is background activity until the node receives a number.
    Arm,
    Wake,
    /// Reports `FORBIDDEN` only the first time that it is handled in this process.
    Fickle,
}

const FORBIDDEN: u32 = 4;

impl Protocol for Reporter {
    type Msg = u32;
    type Timer = ();
    type Call = Request;
    type Reply = ();
    type Disk = ();
    type Monitor = NothingForbidden;

    fn on_message(&mut self, _: &mut Cx<'_, Self>, _: NodeId, number: u32) {
        self.last = number;
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, _: OpId, request: Request) {
        static IS_FIRST: AtomicBool = AtomicBool::new(true);
        match request {
            Request::Incarnation => cx.send(NodeId(0), cx.boots()),
            Request::Counter(value) => cx.send(NodeId(0), FORBIDDEN * u32::from(cx.monotonic() == value)),
            Request::Arm => cx.arm((), Span::exactly(MS)),
            Request::Wake => cx.send(cx.id, 1),
            Request::Probe(node) => cx.send(node, 0),
            Request::Fickle => {
                cx.send(NodeId(0), FORBIDDEN * u32::from(IS_FIRST.swap(false, Ordering::Relaxed)))
            }
        }
    }
    fn on_timer(&mut self, _: &mut Cx<'_, Self>, (): ()) {
        self.last = FORBIDDEN;
    }
    fn is_background_timer(&self, (): &()) -> bool {
        self.last == 0
    }
    fn on_crash(&self, cx: &mut Cx<'_, Self>, _: Crash) {
        if self.reports_crashes {
            cx.send(NodeId(0), FORBIDDEN);
        }
    }
    fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, _: &u32) {
        cx.send(from, FORBIDDEN);
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct NothingForbidden;

impl Monitor<Reporter> for NothingForbidden {
    const INVARIANTS: &'static [&'static str] = &["NothingForbidden"];

    fn check(
        &mut self,
        view: &distlab_sim::View<'_, Reporter>,
        _: &distlab_sim::Step<'_, Reporter>,
        report: &mut Vec<Broken>,
    ) {
        if view.nodes().any(|(_, node)| node.state.is_some_and(|state| state.last == FORBIDDEN)) {
            report.push(Broken { invariant: "NothingForbidden".into(), detail: String::new() });
        }
    }
}

fn reporters(reports_crashes: bool) -> World<Reporter> {
    let mut world = World::new(config());
    for name in ["n0", "n1", "n2"] {
        world.spawn(name, Reporter { reports_crashes, last: 0 }).unwrap();
    }
    world.run_until(MS).unwrap();
    world
}

fn setup(crashes: Option<u32>, calls: Vec<(NodeId, Vec<Request>)>) -> Setup<Reporter> {
    let budget = Budget { crashes, ..Budget::default() };
    Setup { budget, calls, crashable: Some(vec![NodeId(1)]), ..Setup::default() }
}

fn search(
    world: &World<Reporter>,
    setup: Setup<Reporter>,
    options: &Options,
) -> Report<WorldModel<Reporter, ()>> {
    let model = WorldModel::new(world, setup, ()).unwrap();
    explore(&model, options, &mut |_| true).unwrap_or_else(|failed| panic!("{}", failed.error))
}

fn is_violated(world: &World<Reporter>, setup: Setup<Reporter>) -> bool {
    !search(world, setup, &Options::default()).counterexamples.is_empty()
}

#[test]
fn a_handler_reads_its_true_incarnation_after_any_number_of_restarts() {
    let asks = |crashes| setup(crashes, vec![(NodeId(1), vec![Request::Incarnation])]);
    let violated = [Some(0), Some(1), Some(2), Some(3), None]
        .map(|crashes| is_violated(&reporters(false), asks(crashes)));
    assert_eq!(violated, [false, false, false, true, true]);
    for options in [
        Options { strategy: Strategy::DepthFirst, ..Options::default() },
        Options { reduction: true, threads: 2, ..Options::default() },
    ] {
        assert_eq!(search(&reporters(false), asks(Some(3)), &options).counterexamples.len(), 1);
    }
}

#[test]
fn incarnations_that_no_handler_reads_add_no_states() {
    let options = Options { limits: Limits { states: Some(100), ..Limits::default() }, ..Options::default() };
    let report = search(&reporters(false), setup(None, Vec::new()), &options);
    assert_eq!((report.distinct, report.stopped), (4, None::<Stopped>));
}

#[test]
fn symmetry_does_not_merge_nodes_with_different_incarnations() {
    for restarted in [1, 2].map(NodeId) {
        let mut world = reporters(false);
        for _ in 1..FORBIDDEN - 1 {
            world.apply(&Fault::crash(restarted)).unwrap();
            world.apply(&Fault::Recover { node: restarted }).unwrap();
        }
        let both = vec![NodeId(1), NodeId(2)];
        let calls = both.iter().map(|node| (*node, vec![Request::Incarnation])).collect();
        let setup = Setup { crashable: Some(both.clone()), symmetry: vec![both], ..setup(Some(1), calls) };
        let report = search(&world, setup, &Options { symmetry: true, ..Options::default() });
        assert_eq!(report.counterexamples.len(), 1, "{restarted:?}");
    }
}

#[test]
fn a_frozen_monotonic_counter_keeps_its_value() {
    let calls = vec![(NodeId(1), vec![Request::Counter(MS as i64)])];
    assert!(is_violated(&reporters(false), Setup { clock: Clocks::Frozen, ..setup(Some(0), calls) }));
}

#[test]
fn the_messages_of_on_crash_are_sent() {
    let violated = [false, true].map(|reports| is_violated(&reporters(reports), setup(Some(1), Vec::new())));
    assert_eq!(violated, [false, true]);
}

#[test]
fn the_operating_system_responds_for_a_killed_process_but_not_after_a_power_loss() {
    for lose_unsynced in [false, true] {
        let mut world = reporters(false);
        world.apply(&Fault::Crash { node: NodeId(1), lose_unsynced, torn: false, corrupt: false }).unwrap();
        let mut setup = setup(Some(0), vec![(NodeId(0), vec![Request::Probe(NodeId(1))])]);
        setup.budget.recoveries = Some(0);
        assert_eq!(is_violated(&world, setup), !lose_unsynced);
    }
}

#[test]
fn a_background_timer_fires_once_it_is_no_longer_background_activity() {
    let mut world = reporters(false);
    world.call(NodeId(1), Request::Arm).unwrap();
    world.run_until(MS).unwrap();
    assert!(!is_violated(&world, setup(Some(0), Vec::new())));
    assert!(is_violated(&world, setup(Some(0), vec![(NodeId(1), vec![Request::Wake])])));
}

#[test]
#[should_panic(expected = "does not replay in the simulator")]
fn a_counterexample_that_does_not_replay_is_not_reported() {
    is_violated(&reporters(false), setup(Some(0), vec![(NodeId(1), vec![Request::Fickle])]));
}
