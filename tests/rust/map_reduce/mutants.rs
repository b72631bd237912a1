//! Clusters that break one rule each: the test of the tests.
use super::storm::Storm;
use super::*;

#[test]
fn storms_find_who_breaks_a_rule() {
    let usual = Storm { backups: 300, ..Storm::default() };
    let broken = [
        (Mutant::KeepFinished, "NothingLost"),
        (Mutant::TrustTheDead, "NothingLost"),
        (Mutant::CountAgain, "OneWinner"),
        (Mutant::FinalName, "OutputAtomic"),
        (Mutant::CountPieces, "EveryPartitionOnce"),
    ];
    let mut missed = Vec::new();
    for (mutant, invariant) in broken {
        let storm = Storm { mutant: Some(mutant), ..usual };
        let why = |seed| storm.play(seed).err().filter(|why| why.contains(invariant)).map(|why| (seed, why));
        match (0..200).find_map(why) {
            Some((seed, why)) => {
                println!("{mutant:?}: seed {seed}: {}", why.lines().next().unwrap_or_default())
            }
            None => missed.push(mutant),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}

/// However many machines there are, and whoever needs its pieces: a map task costs a few messages.
#[test]
fn machines_hear_of_map_tasks_with_their_heartbeats() {
    const MACHINES: u32 = 30;
    let sent = |mutant, maps| {
        let (mut cluster, op) = at_work(calm(1), Config { mutant, ..config(MACHINES) }, job(maps, MACHINES));
        cluster.finish(op).unwrap();
        cluster.world.metrics().sent
    };
    let for_each = |mutant| (sent(mutant, 600) - sent(mutant, 300)) / 300;
    let (usual, told) = (for_each(None), for_each(Some(Mutant::TellAll)));
    println!("{usual} messages for each map task, {told} if everybody is told of it");
    assert!(usual < u64::from(MACHINES) / 2 && told > u64::from(MACHINES), "{usual}, {told}");
}

/// How long jobs take in all, of which some tasks take long by themselves, on machines two of which are slow.
fn takes(mutant: Option<Mutant>) -> Time {
    let one = |seed| {
        let (files, one) = job(24, 3);
        let delays = (0..24).map(|it| if it % 8 == 0 { S } else { 100 * MS }).collect();
        let one =
            Job { backups: 250, delays, output: Output::Bytes(100), pieces: Pieces::Even(5_000), ..one };
        let disk = sim::DiskModel { speed: Some(100_000), ..sim::DiskModel::default() };
        let world = sim::Config { disk, ..calm(seed) };
        let mut cluster = Cluster::new(world, Config { mutant, ..config(8) });
        for node in &cluster.machines[..3] {
            cluster.world.apply(&Fault::DiskSlow { node: *node, factor: 60.0, extra: 0 }).unwrap();
        }
        cluster.run(10 * MS).unwrap();
        cluster.install(files);
        let (op, began) = (cluster.submit(&one), cluster.world.now());
        cluster.finish(op).unwrap();
        cluster.world.now() - began
    };
    (0..20).map(one).sum()
}

#[test]
fn backups_are_for_those_that_are_slow_and_not_on_slow_machines() {
    let usual = takes(None);
    for mutant in [Mutant::BackupAnywhere, Mutant::JudgeByAge] {
        let broken = takes(Some(mutant));
        println!("{mutant:?}: {} s, and {} s by the rule", broken / S, usual / S);
        assert!(broken > usual, "{mutant:?}: {broken}, {usual}");
    }
}
