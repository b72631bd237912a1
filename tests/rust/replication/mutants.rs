//! Servers and services that break one rule each: the test of the tests.
use super::storm::Storm;
use super::*;
use distlab::protocols::replicas::Mutant;

#[test]
fn storms_find_who_breaks_a_rule() {
    let usual = Storm::default();
    let chain = Storm { scheme: Scheme::Chain, servers: 4, ..usual };
    let confirm = Storm { authority: Authority::Confirm, suspicions: true, ..usual };
    let server = |mutant, storm: Storm| (format!("{mutant:?}"), Storm { mutant: Some(mutant), ..storm });
    let service =
        |mutant, storm: Storm| (format!("{mutant:?}"), Storm { service_mutant: Some(mutant), ..storm });
    let option = |name: &str, storm: Storm| (name.to_owned(), storm);
    let storms = [
        server(Mutant::NoDedup, usual),
        server(Mutant::NoFencing, confirm),
        server(Mutant::JoinAtOnce, usual),
        server(Mutant::TailStays, chain),
        server(Mutant::AnswerUnlevelled, usual),
        server(Mutant::ForgetSent, chain),
        server(Mutant::AckBeforeSync, usual),
        service(configuration::Mutant::FirstLeads, usual),
        service(configuration::Mutant::OutsiderReturns, usual),
        option("early acknowledgements", Storm { acks: Acks::Early, ..usual }),
        option("reads at any server without asking", Storm { readers: Readers::Weak, ..chain }),
    ];
    let mut missed = Vec::new();
    for (name, storm) in storms {
        match (0..400).find_map(|seed| storm.play(seed).err().map(|why| (seed, why))) {
            Some((seed, why)) => println!("{name}: seed {seed}: {}", why.lines().next().unwrap_or_default()),
            None => missed.push(name),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}

/// Node 0 is taken for dead and lives, and neither it nor the first client hears of that. The second one writes; then the first
/// reads at the old primary: whether it misses what the other was answered.
fn reads_stale(config: Config, service_mutant: Option<configuration::Mutant>, crash_the_new: bool) -> bool {
    let mut cluster = Cluster::new(calm(0), config, service_mutant, 2);
    let [service, deaf] = [cluster.service.unwrap(), cluster.clients[0]];
    let cut = |cluster: &mut Cluster, to| {
        cluster.world.apply(&Fault::Cut { from: service, to, oneway: true }).unwrap();
    };
    cluster.ask(0, push(1));
    cluster.until(100.0);
    cut(&mut cluster, NodeId(0));
    cut(&mut cluster, deaf);
    cluster.suspect(0);
    cluster.until(110.0);
    let write = cluster.ask(1, push(2));
    cluster.until(115.0);
    assert!(cluster.answered(write).is_some(), "{}", cluster.describe());
    if crash_the_new {
        cut(&mut cluster, NodeId(1));
        cluster.crash(1).recover(1).until(120.0);
    }
    let read = cluster.ask(0, get());
    cluster.until(130.0);
    match &cluster.world.op(read).unwrap().answer {
        Some((_, Reply::Executed { answer: Answer::Value(Value::List(seen)), .. })) => seen.len() < 2,
        _ => false, // nobody has told it anything
    }
}

#[test]
fn a_deposed_primary_answers_no_reads_unless_a_rule_is_broken() {
    let pair = |authority| Config {
        authority,
        lease: (authority == Authority::Lease).then_some(40 * MS),
        ..config(Scheme::PrimaryBackup, 2)
    };
    assert!(reads_stale(pair(Authority::Trust), None, false), "it trusts that nobody has deposed it");
    assert!(!reads_stale(pair(Authority::Lease), None, false));
    assert!(reads_stale(pair(Authority::Lease), Some(configuration::Mutant::LeaseIgnored), false));
    for crash in [false, true] {
        assert!(!reads_stale(pair(Authority::Confirm), None, crash));
    }
    let forgetful = Config { mutant: Some(Mutant::ForgetPromise), ..pair(Authority::Confirm) };
    assert!(reads_stale(forgetful, None, true), "the new primary has forgotten that there is a later epoch");
}

/// All are down, and the first that returns has a blank disk.
#[test]
fn a_blank_disk_is_no_state_to_go_on_from() {
    for mutant in [None, Some(configuration::Mutant::BlankReturns)] {
        let mut cluster = Cluster::new(calm(0), config(Scheme::PrimaryBackup, 2), mutant, 1);
        cluster.ask(0, push(1));
        cluster.until(50.0).crash(1).crash(0);
        cluster.world.apply(&Fault::Wipe { node: NodeId(0) }).unwrap();
        cluster.until(100.0).recover(0);
        let ended = cluster.world.run_until(500 * MS).map(drop).map_err(|error| error.to_string());
        match mutant {
            None => {
                assert!(ended.is_ok() && cluster.server(NodeId(0)).unwrap().office.is_none(), "{ended:?}")
            }
            Some(_) => assert!(ended.unwrap_err().starts_with("AcknowledgedKept")),
        }
    }
}
