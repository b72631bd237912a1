//! Random crashes, partitions and message loss during a job must not change its output or its counters.
use super::*;
use crate::shared::{each_seed, test_rng};
use distlab_sim::{DiskModel, Rng, Weather};

#[derive(Clone, Copy, Debug, Default)]
pub struct FaultRun {
    pub backups: u32,
    pub checkpoint: bool,
    pub slow: bool,
    pub mutant: Option<Mutant>,
}

impl FaultRun {
    pub fn play(self, seed: u64) -> Result<(Cluster, Arc<Summary>), String> {
        let mut rng = test_rng(seed);
        let sync =
            if self.slow { Distribution::Uniform { min: 0, max: 4 * MS } } else { Distribution::Constant(0) };
        let disk = DiskModel { sync, speed: self.slow.then_some(2_000), ..DiskModel::default() };
        let checkpoint = self.checkpoint.then_some(300 * MS);
        let setup = Config { checkpoint, mutant: self.mutant, ..config(6) };
        let (files, one) = job(14, 4);
        let exact = seed.is_multiple_of(2);
        let fails = vec![(Kind::Map, 3, 2), (Kind::Reduce, 1, 1)];
        let one = Job { backups: self.backups, exact, fails, ..one };
        let (mut cluster, op) = start_job(sim::Config { disk, ..calm(seed) }, setup, (files, one.clone()));
        cluster.run(20 * MS)?; // let the coordinator persist the job before it can crash
        for _ in 0..30 {
            let fault = self.random_fault(&cluster, &mut rng);
            cluster.world.apply(&fault).map_err(|it| it.to_string())?;
            let max_pause = if rng.below(4) == 0 { 3_000 } else { 150 };
            cluster.run(rng.below(max_pause) * MS)?;
        }
        self.repair(&mut cluster)?;
        let summary = cluster.finish(op)?;
        cluster.run(2 * S)?; // the master and the servers with the output may still be restarting
        if !summary.counted.is_empty() {
            return Err(format!("counted wrongly: {:?}", summary.counted));
        }
        for (reduce, (_, had)) in (0..).zip(&summary.results) {
            let once = had.as_ref().map_or(!exact, |had| exact && had.iter().map(|it| it.task).eq(0..14));
            if !once {
                return Err(format!("reduce task {reduce} has fetched {had:?}"));
            }
            let had = had.as_ref().map(|it| &***it);
            let (path, expected) = (one.path(reduce).unwrap(), one.content(reduce, had));
            let found = cluster.file(&path);
            if found.as_ref() != Some(&expected) {
                return Err(format!("{path} holds {found:?}, not {expected:?}"));
            }
        }
        cluster.run(20 * S)?;
        match cluster.drafts() {
            left if left.is_empty() => Ok((cluster, summary)),
            left => Err(format!("left behind: {left:?}")),
        }
    }

    fn repair(self, cluster: &mut Cluster) -> Result<(), String> {
        let mut faults =
            vec![Fault::Heal, Fault::Weather { from: None, to: None, weather: Weather::default() }];
        for node in (0..cluster.world.nodes().len() as u32).map(NodeId) {
            faults.extend([Fault::Resume { node }, Fault::Recover { node }]);
            faults.push(Fault::DiskSlow { node, factor: 1.0, extra: 0 });
        }
        faults.iter().try_for_each(|it| cluster.world.apply(it).map_err(|it| it.to_string()))
    }

    fn random_fault(self, cluster: &Cluster, rng: &mut Rng) -> Fault {
        let nodes = cluster.world.nodes().len() as u64;
        let victim = match rng.below(10) {
            0 => MASTER,
            1 if self.checkpoint => COORDINATOR,
            _ => cluster.machines[rng.below(cluster.machines.len() as u64) as usize],
        };
        let other = NodeId((victim.0 + 1 + rng.below(nodes - 1) as u32) % nodes as u32);
        let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
        match rng.below(14) {
            0..=3 if cluster.world.node(victim).is_up() => Fault::crash(victim),
            0..=5 => Fault::Recover { node: victim },
            6 if victim != COORDINATOR => Fault::Pause { node: victim },
            6 | 7 => Fault::Resume { node: victim },
            8 => Fault::Cut { from: victim, to: other, oneway: rng.below(2) == 0 },
            9 => Fault::Isolate { node: victim },
            10 => Fault::Heal,
            11 => {
                let delay = Some(Distribution::Uniform { min: 0, max: rng.below(400) * MS });
                let (loss, duplicate) = (per_cent(rng.below(30)), per_cent(rng.below(40)));
                let weather = Weather { loss, duplicate, delay, ..Weather::default() };
                Fault::Weather { from: None, to: None, weather }
            }
            12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
            _ => Fault::DiskSlow { node: victim, factor: 1.0, extra: rng.below(300) * MS },
        }
    }
}

/// Returns the variants of the fault run, in all of which the job must succeed.
pub fn variants() -> [FaultRun; 4] {
    let usual = FaultRun { backups: 300, ..FaultRun::default() };
    [
        usual,
        FaultRun { backups: 0, ..usual },
        FaultRun { slow: true, ..usual },
        FaultRun { checkpoint: true, ..usual },
    ]
}

fn assert_succeeds(fault_run: FaultRun, seed: u64) {
    if let Err(error) = fault_run.play(seed) {
        panic!("{fault_run:?}: {error}");
    }
}

#[test]
fn jobs_succeed_under_random_faults() {
    each_seed(60, |seed| assert_succeeds(variants()[seed as usize % 3], seed));
}

#[test]
fn jobs_with_checkpoints_succeed_under_coordinator_faults() {
    each_seed(60, |seed| assert_succeeds(variants()[3], seed));
}

/// Checks that the fault runs exercise machine failures, re-execution and backup tasks.
#[test]
fn fault_runs_cover_the_recovery_paths() {
    let mut seen = std::collections::BTreeMap::<String, usize>::new();
    for seed in 0..20 {
        let Ok((_, summary)) = variants()[seed as usize % 4].play(seed) else { continue };
        for it in summary.attempts.iter() {
            let backup = if it.backup { "backup " } else { "" };
            *seen.entry(format!("{:?} {backup}{:?}", it.kind, it.how)).or_default() += 1;
        }
    }
    for what in
        ["Map Undone", "Map Lost", "Reduce Lost", "Map backup Done", "Reduce backup Done", "Map Beaten"]
    {
        assert!(seen.get(what).is_some_and(|it| *it > 0), "{what}: {seen:?}");
    }
}
