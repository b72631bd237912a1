//! Mutation tests, which check that each deliberate bug is detected.
use super::fault_runs::FaultRun;
use super::*;

#[test]
fn random_fault_runs_detect_each_mutant() {
    let usual = FaultRun { backups: 300, ..FaultRun::default() };
    let broken = [
        (Mutant::KeepFinished, "NothingLost"),
        (Mutant::TrustTheDead, "NothingLost"),
        (Mutant::CountAgain, "OneWinner"),
        (Mutant::FinalName, "OutputAtomic"),
        (Mutant::CountPieces, "EveryPartitionOnce"),
    ];
    let mut missed = Vec::new();
    for (mutant, invariant) in broken {
        let fault_run = FaultRun { mutant: Some(mutant), ..usual };
        let why =
            |seed| fault_run.play(seed).err().filter(|why| why.contains(invariant)).map(|why| (seed, why));
        match (0..200).find_map(why) {
            Some((seed, why)) => {
                println!("{mutant:?}: seed {seed}: {}", why.lines().next().unwrap_or_default())
            }
            None => missed.push(mutant),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}

/// The number of messages per map task is small, and does not grow with the number of machines.
#[test]
fn map_completions_are_batched_in_heartbeats() {
    const MACHINES: u32 = 30;
    let sent = |mutant, maps| {
        let (mut cluster, op) =
            start_job(calm(1), Config { mutant, ..config(MACHINES) }, job(maps, MACHINES));
        cluster.finish(op).unwrap();
        cluster.world.metrics().sent
    };
    let for_each = |mutant| (sent(mutant, 600) - sent(mutant, 300)) / 300;
    let (usual, eager) = (for_each(None), for_each(Some(Mutant::TellAll)));
    println!("{usual} messages for each map task, {eager} if every machine is notified at once");
    assert!(usual < u64::from(MACHINES) / 2 && eager > u64::from(MACHINES), "{usual}, {eager}");
}

/// Returns the total duration of 20 jobs that have some long tasks, on a cluster with three slow machines.
fn total_duration(mutant: Option<Mutant>) -> Time {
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
fn backups_avoid_slow_machines() {
    let (usual, broken) = (total_duration(None), total_duration(Some(Mutant::BackupAnywhere)));
    assert!(broken > usual, "{broken}, {usual}");
}

/// One machine soon has room for a backup, while seven run tasks of the same age. One of those is slow.
#[test]
fn backups_target_stragglers() {
    let duration = |mutant, seed| {
        let (files, one) = job(8, 1);
        let delays = (0..8).map(|task| if task == 3 { 0 } else { 5 * S }).collect();
        let one = Job { backups: 1000, delays, output: Output::Bytes(100), pieces: Pieces::Even(100), ..one };
        let disk = sim::DiskModel { speed: Some(100_000), ..sim::DiskModel::default() };
        let mut cluster = Cluster::new(sim::Config { disk, ..calm(seed) }, Config { mutant, ..config(8) });
        cluster.world.apply(&Fault::Slow { node: cluster.machines[7], factor: 60.0, extra: 0 }).unwrap();
        cluster.run(10 * MS).unwrap();
        cluster.install(files);
        let (op, began) = (cluster.submit(&one), cluster.world.now());
        cluster.finish(op).unwrap();
        cluster.world.now() - began
    };
    let total = |mutant| (0..3).map(|seed| duration(mutant, seed)).sum::<Time>();
    let (usual, broken) = (total(None), total(Some(Mutant::JudgeByAge)));
    assert!(broken > usual + usual / 10, "{broken}, {usual}");
}
