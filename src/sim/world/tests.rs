//! Tests of bandwidth limits, disk queues, service times and monitors, using nodes that transfer payloads.
use distlab_data::{Deserialize, Serialize};
use proptest::prelude::*;

use super::*;
use crate::{Broken, Cx, DiskModel, Distribution, Monitor, Network, Places, Probability, Step, View, Work};

const MS: Time = 1_000_000;
const RATE: u64 = 12_500_000;

/// A node that records the payloads it receives, and executes the commands in its messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Carrier {
    /// The sender, size and arrival time of each payload.
    got: Vec<(NodeId, u64, i64)>,
    /// The name and completion time of each disk task.
    done: Vec<(u8, i64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Msg {
    /// A payload of the given size, the nodes to forward it to, and whether to use cut-through forwarding.
    Load(u64, Vec<NodeId>, bool),
    /// A request for a payload of the given size.
    Want(u64),
    /// A command to run a named disk task of the given size.
    Work(u8, u64),
    /// A command to write the value to the disk.
    Keep(u8),
}

impl Protocol for Carrier {
    type Msg = Msg;
    type Timer = u8;
    type Call = ();
    type Reply = ();
    type Disk = crate::Whole<u8>;
    type Monitor = WriteCounter;

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Load(bytes, mut next, relays) => {
                self.got.push((from, bytes, cx.now()));
                if next.is_empty() {
                    return;
                }
                let to = next.remove(0);
                let msg = Msg::Load(bytes, next, relays);
                if relays { cx.relay(to, msg) } else { cx.send(to, msg) }
            }
            Msg::Want(bytes) => cx.send(from, Msg::Load(bytes, vec![], false)),
            Msg::Work(name, bytes) => cx.work(name, Work::disk(bytes)),
            Msg::Keep(it) => cx.write(it),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, name: u8) {
        self.done.push((name, cx.now()));
    }
    fn weight(msg: &Msg) -> Option<u64> {
        if let Msg::Load(bytes, ..) = msg { Some(*bytes) } else { Some(0) }
    }
}

/// Counts writes and looks up a node id that does not exist, as a monitor might after a Byzantine fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct WriteCounter {
    writes: u32,
}

impl Monitor<Carrier> for WriteCounter {
    const INVARIANTS: &'static [&'static str] = &["NobodyElse"];

    fn check(&mut self, view: &View<'_, Carrier>, step: &Step<'_, Carrier>, report: &mut Vec<Broken>) {
        (step.writes)(&mut |_| self.writes += 1);
        if (view.get)(NodeId(view.len)).is_some() {
            report.push(Broken { invariant: "NobodyElse".into(), detail: String::new() });
        }
    }
}

fn world(nodes: u32, config: Config) -> World<Carrier> {
    let mut world = World::new(config);
    for id in 0..nodes {
        world.spawn(&format!("n{id}"), Carrier::default()).unwrap();
    }
    world
}

/// Returns a network with 1 ms links and 100 Mbit/s interfaces.
fn lan() -> Network {
    Network { latency: Distribution::Constant(MS), interface: Some(RATE), ..Network::default() }
}

fn on(network: Network) -> Config {
    Config { network, trace: TraceLevel::Full, ..Config::default() }
}

fn ids(from: u32, to: u32) -> Vec<NodeId> {
    (from..to).map(NodeId).collect()
}

fn got(world: &World<Carrier>, node: u32) -> &[(NodeId, u64, i64)] {
    &world.node(NodeId(node)).state().unwrap().got
}

/// Returns the time in ms at which the last of three replicas has received 1 MB from node 0.
fn replicated(config: Config, relays: Option<bool>) -> f64 {
    let mut world = world(4, config);
    let load = |next, relays| Msg::Load(1_000_000, next, relays);
    match relays {
        Some(relays) => world.post(NodeId(0), NodeId(1), load(ids(2, 4), relays)).unwrap(),
        None => ids(1, 4).into_iter().for_each(|to| world.post(NodeId(0), to, load(vec![], false)).unwrap()),
    }
    world.run_until(10_000 * MS).unwrap();
    got(&world, 3)[0].2 as f64 / 1e6
}

#[test]
fn a_cut_through_chain_takes_one_transfer_plus_one_latency_per_node() {
    assert_eq!(replicated(on(lan()), Some(true)), 83.0);
    assert_eq!(replicated(on(lan()), Some(false)), 243.0);
    assert_eq!(replicated(on(lan()), None), 241.0);
    let links = Network { interface: None, bandwidth: Some(RATE), ..lan() };
    assert_eq!(replicated(on(links), Some(true)), 83.0, "cut-through also works with per-link bandwidth");
    let service = Some(Distribution::Constant(2 * MS));
    assert_eq!(
        replicated(Config { service, ..on(lan()) }, Some(true)),
        89.0,
        "each node adds its service time"
    );
    let shared = Network { interface: None, backbone: Some(RATE), ..lan() };
    assert_eq!(replicated(on(shared), Some(true)), 241.0, "the backbone carries the payload three times");
}

#[test]
fn a_replaced_message_is_received_with_its_new_size() {
    let mut world = world(2, on(lan()));
    world.run_until(0).unwrap();
    for _ in 0..2 {
        world.post(NodeId(0), NodeId(1), Msg::Load(1_000, vec![], false)).unwrap();
    }
    let first = world.pending()[0].id;
    world.replace(first, Msg::Load(7, vec![], false)).unwrap();
    world.run_until(10 * MS).unwrap();
    assert_eq!(world.node_load().usage.iter().map(|usage| usage.bytes_received).sum::<u64>(), 1_007);
}

#[test]
fn single_steps_queue_at_the_interface_of_the_receiver() {
    let mut world = world(3, on(lan()));
    for sender in ids(1, 3) {
        world.post(sender, NodeId(0), Msg::Load(1_000_000, vec![], false)).unwrap();
    }
    while world.step().unwrap() {}
    let arrivals: Vec<_> = got(&world, 0).iter().map(|(_, _, at)| *at as Time).collect();
    assert_eq!(arrivals, [81 * MS, 161 * MS]);
}

#[test]
fn readers_share_the_backbone_bandwidth() {
    // Each client repeatedly reads 4 MB from its own server.
    for (readers, expected) in [(1, 12.5), (4, 50.0), (10, 125.0), (16, 125.0)] {
        let mut world = world(2 * readers, on(Network { backbone: Some(10 * RATE), ..lan() }));
        for round in 0..25 {
            for client in 0..readers {
                let (client, server) = (NodeId(client), NodeId(client + readers));
                world.post(client, server, Msg::Want(4_000_000)).unwrap();
            }
            world.run_until((round + 1) * 4_000 * MS).unwrap();
        }
        let took: i64 = (0..25)
            .map(|round| {
                let ends = (0..readers).map(|client| got(&world, client)[round].2);
                ends.max().unwrap() - round as i64 * 4_000 * MS as i64
            })
            .sum();
        let rate = 25.0 * 4.0 * f64::from(readers) / (took as f64 / 1e9);
        assert!((rate - expected).abs() < 0.08 * expected, "{readers} readers: {rate} MB/s");
    }
}

#[test]
fn messages_queued_at_a_sender_do_not_block_the_backbone() {
    let mut world = world(4, on(Network { backbone: Some(10 * RATE), ..lan() }));
    let load = || Msg::Load(4_000_000, vec![], false);
    (0..10).for_each(|_| world.post(NodeId(0), NodeId(1), load()).unwrap());
    world.run_until(MS).unwrap();
    world.post(NodeId(2), NodeId(3), load()).unwrap();
    world.run_until(10_000 * MS).unwrap();
    assert_eq!(got(&world, 3)[0].2, 322 * MS as i64);
    assert_eq!(got(&world, 1)[9].2, 3_201 * MS as i64);
}

#[test]
fn only_traffic_between_sites_crosses_the_backbone() {
    let between = vec![vec![0, 0], vec![0, 0]];
    let places = Some(Places { of: vec![0, 0, 1], between });
    let mut world = world(3, on(Network { interface: None, backbone: Some(RATE), places, ..lan() }));
    for to in [1, 2] {
        world.post(NodeId(0), NodeId(to), Msg::Load(1_000_000, vec![], false)).unwrap();
    }
    world.run_until(1_000 * MS).unwrap();
    assert_eq!([got(&world, 1)[0].2, got(&world, 2)[0].2], [MS as i64, 81 * MS as i64]);
}

#[test]
fn a_power_loss_during_a_transfer_loses_the_message() {
    for (crash_at, arrives) in [(40, 0), (79, 0), (80, 1)] {
        let mut world = world(2, on(lan()));
        world.post(NodeId(0), NodeId(1), Msg::Load(1_000_000, vec![], false)).unwrap();
        world.run_until(crash_at * MS).unwrap();
        world.apply(&Fault::crash(NodeId(0))).unwrap();
        world.run_until(1_000 * MS).unwrap();
        assert_eq!(got(&world, 1).len(), arrives, "crash at {crash_at} ms");
        assert_eq!(world.metrics().lost, 1 - arrives as u64);
    }
}

#[test]
fn a_torn_transfer_frees_the_receivers_interface() {
    let mut world = world(4, on(lan()));
    let send = |world: &mut World<Carrier>, from, bytes| {
        world.post(NodeId(from), NodeId(3), Msg::Load(bytes, vec![], false)).unwrap();
    };
    send(&mut world, 0, 10_000); // arrives from 1 to 1.8 ms, after its sender has finished
    send(&mut world, 1, 1_000_000); // is queued behind the first message
    world.run_until(3 * MS / 10).unwrap();
    send(&mut world, 2, 10_000);
    world.run_until(12 * MS / 10).unwrap();
    world.apply(&Fault::crash(NodeId(1))).unwrap();
    world.run_until(1_000 * MS).unwrap();
    let times: Vec<i64> = got(&world, 3).iter().map(|it| it.2).collect();
    assert_eq!(times, [1_800_000, 2_600_000]);
}

#[test]
fn manual_delivery_skips_the_remaining_hops() {
    let mut world = world(2, Config { manual: true, ..on(lan()) });
    world.start_nodes().unwrap();
    world.post(NodeId(0), NodeId(1), Msg::Load(1_000_000, vec![], false)).unwrap();
    let id = world.pending()[0].id;
    let copy = world.duplicate(id).unwrap();
    assert_eq!(world.in_flight().len(), 2);
    world.deliver(id).unwrap();
    world.discard(copy).unwrap();
    assert_eq!((got(&world, 1).len(), world.pending().len()), (1, 0));
}

proptest! {
    /// For any traffic, no node receives faster than its interface allows, an unlimited capacity does not
    /// change the run, and a saved world continues like a fork.
    #[test]
    fn no_interface_exceeds_its_bandwidth(sends in prop::collection::vec((0u32..4, 0u32..4, 0u64..300_000, 0u64..20), 1..40), seed in any::<u64>()) {
        let network = Network { latency: Distribution::Uniform { min: 0, max: 5 * MS }, loss: Probability::try_from(0.1).unwrap(), duplicate: Probability::try_from(0.1).unwrap(), ..lan() };
        let run = |interface, backbone| {
            let mut world = world(4, Config { seed, ..on(Network { interface, backbone, ..network.clone() }) });
            for &(from, to, bytes, after) in &sends {
                world.run_until(world.now() + after * MS).unwrap();
                if from != to { world.post(NodeId(from), NodeId(to), Msg::Load(bytes, vec![], true)).unwrap(); }
            }
            world.run_until(100_000 * MS).unwrap();
            world
        };
        let world = run(Some(RATE), Some(2 * RATE));
        prop_assert!(world.core.queue.len() == 0);
        for node in 0..4 {
            let mut bytes = 0;
            for (_, own, at) in got(&world, node) {
                bytes += own;
                prop_assert!(bytes * 80 <= *at as u64 + 80, "{bytes} bytes within {at} ns");
            }
        }
        prop_assert_eq!(run(None, None).fingerprint(), run(Some(u64::MAX), Some(u64::MAX)).fingerprint());
        let mut saved: World<Carrier> = postcard::from_bytes(&postcard::to_vec(&world).unwrap()).unwrap();
        let mut forked = world.clone();
        for world in [&mut saved, &mut forked] {
            world.post(NodeId(0), NodeId(1), Msg::Load(7, ids(2, 4), true)).unwrap();
            world.run_until(200_000 * MS).unwrap();
        }
        prop_assert_eq!(saved.fingerprint(), forked.fingerprint());
    }
}

#[test]
fn disk_work_is_sequential_and_independent_of_the_clock() {
    let disk =
        DiskModel { speed: Some(100_000_000), sync: Distribution::Constant(5 * MS), ..DiskModel::default() };
    let mut world = world(2, Config { disk, ..on(lan()) });
    let work = |world: &mut World<Carrier>, name, bytes| {
        world.inject(NodeId(1), NodeId(0), Msg::Work(name, bytes)).unwrap();
        world.run_until(world.now()).unwrap();
    };
    let done = |world: &World<Carrier>| {
        world
            .node(NodeId(0))
            .state()
            .unwrap()
            .done
            .iter()
            .map(|(name, at)| (*name, *at as u64 / MS))
            .collect::<Vec<_>>()
    };
    work(&mut world, 1, 1_000_000);
    work(&mut world, 2, 2_000_000);
    world.apply(&Fault::ClockDrift { node: NodeId(0), ppb: 1 }).unwrap();
    world.run_until(50 * MS).unwrap();
    assert_eq!(done(&world), [(1, 10), (2, 30)]);
    world.apply(&Fault::DiskSlow { node: NodeId(0), factor: 3.0, extra: MS }).unwrap();
    work(&mut world, 3, 1_000_000);
    world.run_until(100 * MS).unwrap();
    assert_eq!(done(&world)[2], (3, 81));
    work(&mut world, 4, 1_000_000);
    world.apply(&Fault::crash(NodeId(0))).unwrap();
    world.apply(&Fault::Recover { node: NodeId(0) }).unwrap();
    world.run_until(300 * MS).unwrap();
    assert_eq!(done(&world), [], "a crash cancels pending work");
}

#[test]
fn a_sync_queues_behind_disk_work() {
    let sync = Distribution::Constant(5 * MS);
    let disk = DiskModel { speed: Some(100_000_000), sync, ..DiskModel::default() };
    let mut own = crate::machine::disk::Disk::<Carrier>::new(crate::Rng::from(1));
    assert_eq!(own.work(1_000_000, &disk, 0, 1), 10 * MS);
    own.wrote(0, &disk, 1);
    assert_eq!(own.begin_sync(&disk, MS, 2, None), Some(14 * MS));
    assert_eq!(own.work(1_000_000, &disk, MS, 3), 25 * MS);
}

#[test]
fn the_most_specific_service_time_applies() {
    let mut world = world(3, on(Network { latency: Distribution::Constant(0), ..Network::default() }));
    let mut set = |node: Option<u32>, kind: Option<&str>, ms: Time| {
        let service = Service {
            node: node.map(NodeId),
            kind: kind.map(Into::into),
            takes: Distribution::Constant(ms * MS),
        };
        world.set_service(service).unwrap();
    };
    set(None, None, 1);
    set(None, Some("Load"), 2);
    set(Some(1), None, 3);
    set(Some(1), Some("Load"), 9);
    set(Some(1), Some("Load"), 4);
    for to in [0, 1] {
        world.inject(NodeId(2), NodeId(to), Msg::Work(0, 0)).unwrap();
        world.inject(NodeId(2), NodeId(to), Msg::Load(1, vec![], false)).unwrap();
    }
    world.run_until(100 * MS).unwrap();
    assert_eq!([0, 1].map(|node| got(&world, node)[0].2), [3 * MS as i64, 7 * MS as i64]);
    let wrong = Service { node: Some(NodeId(9)), kind: None, takes: Distribution::default() };
    assert!(matches!(world.set_service(wrong), Err(Error::UnknownNode { .. })));
}

#[test]
fn others_cannot_tell_a_crash_from_omission() {
    let run = |fault: &Fault| {
        let mut world = world(4, on(Network::default()));
        world.run_until(MS).unwrap();
        world.apply(fault).unwrap();
        for round in 0..50 {
            let to = [1, 2, 3, 1][round % 4];
            world.post(NodeId(0), NodeId(to), Msg::Load(9, ids(1, 4), false)).unwrap();
            world.run_until(world.now() + MS).unwrap();
        }
        world.run_until(100 * MS).unwrap();
        let of = |nodes: &[NodeId]| world.fingerprint_of(nodes).unwrap();
        (of(&ids(0, 3)), of(&ids(0, 4)))
    };
    let crash = run(&Fault::crash(NodeId(3)));
    let always = Probability::ALWAYS;
    let omit = Fault::Omit { node: NodeId(3), send: always, receive: always, peer: None, kind: None };
    assert_eq!(run(&omit).0, crash.0);
    assert_ne!(run(&Fault::Pause { node: NodeId(2) }).0, crash.0);
}

#[test]
fn monitors_may_look_up_a_missing_node() {
    let mut world = world(2, Config::default());
    world.watch(Invariants::All).unwrap();
    world.inject(NodeId(0), NodeId(1), Msg::Want(1)).unwrap();
    assert_eq!(world.run_until(MS), Ok(3));
}

#[test]
fn invariants_see_every_write_and_all_are_counted() {
    for watched in [false, true] {
        let mut world = world(2, Config::default());
        if watched {
            world.watch(Invariants::All).unwrap();
        }
        for value in 1..4 {
            world.inject(NodeId(0), NodeId(1), Msg::Keep(value)).unwrap();
        }
        world.run_until(MS).unwrap();
        assert_eq!((world.metrics().writes, world.node(NodeId(1)).disk().0), (3, 3));
        assert_eq!(world.watched().map(|it| it.0.writes), watched.then_some(3));
    }
}

/// Returns a world with drawn costs, in which payloads of all sizes overtake each other, and a node crashes or slows.
fn busy_world(seed: u64, trace: TraceLevel) -> World<Carrier> {
    let mut rng = crate::Rng::stream(seed, crate::Purpose::Node, 0, 0);
    let latency = [Distribution::Constant(MS), Distribution::Uniform { min: 0, max: 3 * MS }];
    let services =
        [Distribution::Constant(MS / 2), Distribution::Exponential { mean: MS }, Distribution::Constant(0)];
    let network =
        Network { latency: latency[rng.below(2) as usize].clone(), fifo: rng.below(2) == 0, ..lan() };
    let service = Some(services[rng.below(3) as usize].clone());
    let mut world = world(4, Config { seed, service, trace, ..on(network) });
    world.set_free(NodeId(3), false);
    let node = NodeId(rng.below(3) as u32);
    let crash = Fault::Crash { node, lose_unsynced: true, torn: false, corrupt: false };
    world.schedule(rng.below(60) * MS, crash).unwrap();
    world.schedule(70 * MS, Fault::Recover { node }).unwrap();
    world.schedule(rng.below(90) * MS, Fault::Slow { node: NodeId(0), factor: 0.5, extra: 0 }).unwrap();
    for from in (0..40).map(|_| rng.below(4) as u32).collect::<Vec<_>>() {
        let next = (0..60).map(|_| NodeId(rng.below(4) as u32)).collect();
        let bytes = [0, 1, 100, 12_500, 50_000][rng.below(5) as usize];
        world.post(NodeId(from), NodeId((from + 1) % 4), Msg::Load(bytes, next, rng.below(2) == 0)).unwrap();
    }
    world
}

#[test]
fn inboxes_that_look_ahead_leave_the_same_world_as_single_steps_and_a_full_trace() {
    for seed in 0..24 {
        let (mut sliced, mut stepped) =
            (busy_world(seed, TraceLevel::Off), busy_world(seed, TraceLevel::Off));
        let mut traced = busy_world(seed, TraceLevel::Full);
        for deadline in (1..=200).map(|slice| slice * 7_001_000) {
            sliced.run_until(deadline).unwrap();
            while stepped.run_some(deadline, 1, &mut 0).unwrap() {}
            stepped.run_until(deadline).unwrap();
            assert_eq!(sliced.pending(), stepped.pending(), "seed {seed} at {deadline}");
            assert_eq!(sliced.metrics(), stepped.metrics(), "seed {seed} at {deadline}");
            if deadline % 3 == 0 {
                sliced = postcard::from_bytes(&postcard::to_vec(&sliced).unwrap()).unwrap();
            }
        }
        traced.run_until(sliced.now()).unwrap();
        assert!(sliced.metrics().delivered > 10, "seed {seed}");
        assert_eq!([stepped.fingerprint(), traced.fingerprint()], [sliced.fingerprint(); 2], "seed {seed}");
        assert_eq!(sliced.node_load(), stepped.node_load(), "seed {seed}");
    }
}

#[test]
fn the_queue_of_a_processor_has_no_events() {
    let service = Some(Distribution::Constant(MS));
    let mut world = world(2, Config { service, trace: TraceLevel::Off, ..on(lan()) });
    (0..100).for_each(|_| world.post(NodeId(0), NodeId(1), Msg::Load(1, vec![], false)).unwrap());
    world.run_until(10 * MS).unwrap();
    assert_eq!((world.core.queue.len(), world.pending().len(), got(&world, 1).len()), (0, 92, 8));
}
