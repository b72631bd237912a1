//! Runs small pools in the simulator: known latencies, recovery from faults, and the mutants.
use distlab_sim::workload::{Arrivals, Workload};
use distlab_sim::{Config, Error, Fault, Invariants, Time, World};
use serde_json::{Value as Json, json};

use super::*;

const MS: Time = 1_000_000;
const SERVERS: u32 = 3;
const BALANCER: NodeId = NodeId(SERVERS);
const CLIENT: NodeId = NodeId(SERVERS + 1);

/// Returns a monitored world of three servers, a balancer and a client. `settings` has the entries to add to the
/// configuration of each role, and to the network.
fn pool(seed: u64, settings: &Json) -> World<Node> {
    let with = |part: &str, mut base: Json| {
        settings[part].as_object().into_iter().flatten().for_each(|(name, it)| base[name] = it.clone());
        base
    };
    let node =
        |role: &str, base: Json| serde_json::from_value(json!({role: {"config": with(role, base)}})).unwrap();
    let network = serde_json::from_value(with("network", json!({"latency": {"constant": 0}}))).unwrap();
    let mut world = World::new(Config { seed, network, ..Config::default() });
    let mut members = Vec::new();
    for index in 0..SERVERS {
        let name = format!("s{index}");
        world.spawn(&name, node("server", json!({"work": {"constant": 10 * MS}}))).unwrap();
        members.push(json!({"node": index, "name": name, "points": 10}));
    }
    world.spawn("lb", node("balancer", json!({"servers": members}))).unwrap();
    world.spawn("c", node("client", json!({"balancers": [BALANCER]}))).unwrap();
    world.watch(Invariants::All).unwrap();
    world.run_until(0).unwrap();
    world
}

fn load(world: &mut World<Node>, rate: f64, until: Time) {
    let arrivals = Arrivals::Poisson { rate };
    world.load(Workload { arrivals, until: Some(until), ..Workload::of(vec![CLIENT]) }, None).unwrap();
}

/// Sends a request at each of `times`, and returns the times of their replies, all in milliseconds.
fn reply_times(world: &mut World<Node>, times: &[Time]) -> Vec<Time> {
    for time in times {
        world.run_until(time * MS).unwrap();
        world.call(CLIENT, Call::Request { key: None, demand: None, body: Value::Null }).unwrap();
    }
    world.run_until(Time::MAX).unwrap();
    world.history().ops().iter().map(|op| op.answer.as_ref().unwrap().0 / MS).collect()
}

#[test]
fn each_discipline_finishes_requests_in_its_order() {
    for (discipline, workers, expected) in [
        ("fifo", 1, [10, 20, 30]),
        ("lifo", 1, [10, 30, 20]),
        ("fifo", 2, [10, 12, 20]),
        ("processor_sharing", 1, [25, 29, 30]),
        ("processor_sharing", 2, [13, 15, 17]),
    ] {
        let server = json!({"discipline": discipline, "workers": workers});
        let mut world =
            pool(0, &json!({"server": server, "balancer": {"servers": [{"node": 0, "name": "s0"}]}}));
        assert_eq!(reply_times(&mut world, &[0, 2, 4]), expected, "{server}");
    }
}

#[test]
fn a_hedge_repeats_only_the_missing_part_of_a_fanout_on_another_server() {
    let client = json!({"fanout": 2, "retry": {"hedge": 15 * MS, "tries": 2}});
    let mut world = pool(0, &json!({"client": client, "balancer": {"fanout": 2}}));
    world.apply(&Fault::Slow { node: NodeId(1), factor: 10.0, extra: 0 }).unwrap();
    assert_eq!(reply_times(&mut world, &[0]), [25]);
    let mut assigned = Vec::new();
    world.node(BALANCER).disk().stats.assigned.select(&[(0, u64::MAX); 4], &mut |row| assigned.extend(row));
    let servers: Vec<u64> = assigned.chunks(4).map(|row| row[3]).collect();
    assert_eq!(servers, [0, 1, 2]);
}

#[test]
fn a_request_that_a_crash_has_lost_fails_and_frees_its_worker() {
    let balancer = json!({"policy": {"queue": {}}, "servers": [{"node": 0, "name": "s0"}]});
    let mut world = pool(0, &json!({"balancer": balancer}));
    let node = NodeId(0);
    world.schedule(5 * MS, Fault::Crash { node, lose_unsynced: true, torn: false, corrupt: false }).unwrap();
    world.schedule(6 * MS, Fault::Recover { node }).unwrap();
    assert_eq!(reply_times(&mut world, &[0, 1]), [3_000, 3_010]);
    let first = world.op(OpId(0)).unwrap().reply();
    assert_eq!(first, Some(&Reply::Unknown { error: Failure::Reset, tries: 1 }));
}

#[test]
fn every_policy_recovers_from_crashes_on_a_lossy_network() {
    let policies = json!([
        "random", "round_robin", "least_connections", {"choices": 2}, {"peak_ewma": {"decay": 100 * MS}},
        {"hash": {"bound": 1_250}}, {"queue": {"drop_expired": 0}},
    ]);
    for (seed, policy) in (0..).zip(policies.as_array().unwrap()) {
        let (fanout, timeout) = (1 + seed % 2, 200 * MS);
        let settings = json!({
            "network": {"latency": {"uniform": {"min": 0, "max": 5 * MS}}, "loss": 0.02, "duplicate": 0.1},
            "server": {"capacity": 4, "errors": 10_000, "cache": {"entries": 5, "hit_work": {"constant": MS}}},
            "balancer": {
                "policy": policy, "fanout": fanout, "timeout": timeout, "slow_start": 100 * MS, "audit_every": 50 * MS,
                "health_check": {"every": 50 * MS, "fall": 3, "rise": 1},
                "ejection": {"failures": 3, "duration": 50 * MS, "share": 500},
            },
            "client": {"fanout": fanout, "timeout": timeout, "retry": {"tries": 5, "hedge": 40 * MS}},
        });
        let mut world = pool(seed, &settings);
        load(&mut world, 50.0, 6_000 * MS);
        for (step, node) in (1..).zip([NodeId(0), BALANCER, NodeId(2)]) {
            let crash = Fault::Crash { node, lose_unsynced: step < 3, torn: false, corrupt: false };
            world.schedule(step * 700 * MS, crash).unwrap();
            world.schedule((step * 700 + 300) * MS, Fault::Recover { node }).unwrap();
        }
        world.run_until(20_000 * MS).unwrap();
        let late: Vec<_> = world.history().ops().iter().filter(|op| op.called_at > 4_000 * MS).collect();
        let done = late.iter().filter(|op| op.outcome() == Outcome::Ok).count();
        assert!(done * 100 > late.len() * 95, "{policy}: {done} of {}", late.len());
        for node in world.nodes() {
            let status = node.state().unwrap().status(node.disk());
            let mut work =
                status.iter().filter(|it| ["open", "outstanding", "waiting", "queue"].contains(&it.0));
            assert!(work.all(|it| it.1 == Value::Int(0)), "{policy}: {status:?}");
        }
    }
}

#[test]
fn each_mutant_violates_its_invariant() {
    let violated = |mutant: Option<&str>| {
        let settings = json!({
            "network": {"duplicate": 0.1},
            "server": {"capacity": 3, "mutant": mutant}, "balancer": {"mutant": mutant}, "client": {"mutant": mutant},
        });
        let mut world = pool(1, &settings);
        load(&mut world, 600.0, 500 * MS);
        match world.run_until(Time::MAX) {
            Err(Error::Invariant(violation)) => Some(violation.invariant.into_owned()),
            other => other.map(|_| None).unwrap(),
        }
    };
    assert_eq!(violated(None), None);
    for (mutant, invariant) in [
        ("serve_duplicates", "ServedOnce"),
        ("forward_duplicates", "ServedOnce"),
        ("evict_silently", "NoneLost"),
        ("count_only_waiting", "WithinCapacity"),
        ("extra_worker", "WithinWorkers"),
        ("assume_done", "DoneWasServed"),
    ] {
        assert_eq!(violated(Some(mutant)).as_deref(), Some(invariant), "{mutant}");
    }
}
