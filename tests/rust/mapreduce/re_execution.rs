//! The re-execution of tasks after failures, and the cleanup of failed jobs.
use super::*;
use distlab_protocols::mapreduce::Failure;

#[test]
fn without_failures_every_task_runs_once() {
    let (mut cluster, op) = start_job(calm(1), config(6), job(20, 5));
    let summary = cluster.finish(op).unwrap();
    assert_eq!(summary.attempts.len(), 25);
    assert_eq!((summary.read.iter().sum::<u64>(), summary.counted.len()), (20 * 64, 0));
    assert!(summary.read[0] > summary.read[1] + summary.read[2], "most input is local: {:?}", summary.read);
    for reduce in 0..5 {
        assert_eq!(cluster.file(&format!("/out/part-{reduce:05}")), Some(job(20, 5).1.content(reduce, None)));
    }
}

/// Crashes the machine that `choose_victim` first returns. Returns the number of completed map attempts, and
/// the number of map outputs that were on that machine.
fn crash(seed: u64, choose_victim: impl Fn(&JobState) -> Option<usize>) -> (usize, usize) {
    let (mut cluster, op) = start_job(calm(seed), config(6), job(20, 5));
    let victim = loop {
        cluster.run(5 * MS).unwrap();
        if let Some(machine) = cluster.job_state(op).and_then(&choose_victim) {
            break machine;
        }
    };
    let had = cluster.job_state(op).unwrap().kept[victim].maps().len();
    cluster.world.apply(&Fault::crash(cluster.machines[victim])).unwrap();
    let summary = cluster.finish(op).unwrap();
    (ended(&summary, Kind::Map, &[AttemptStatus::Done, AttemptStatus::Undone]), had)
}

#[test]
fn completed_map_tasks_of_a_failed_machine_are_re_executed() {
    for seed in 0..20 {
        let (done, had) =
            crash(seed, |it| it.kept.iter().position(|it| it.maps().len() == 1 + seed as usize % 3));
        assert_eq!((done, had), (20 + had, 1 + seed as usize % 3), "seed {seed}");
    }
}

#[test]
fn no_map_task_is_re_executed_after_the_last_reduce_task() {
    for seed in 0..5 {
        let over = |it: &JobState| it.reduces.iter().all(|it| it.winner.is_some()).then_some(0);
        assert_eq!(crash(seed, over).0, 20, "seed {seed}");
    }
}

#[test]
fn a_job_survives_a_coordinator_crash_only_with_checkpoints() {
    for (checkpoint, survives) in [(None, false), (Some(300 * MS), true)] {
        let (mut cluster, op) = start_job(calm(1), Config { checkpoint, ..config(6) }, job(20, 5));
        cluster.run(800 * MS).unwrap();
        cluster.world.apply(&Fault::crash(COORDINATOR)).unwrap();
        cluster.run(100 * MS).unwrap();
        cluster.world.apply(&Fault::Recover { node: COORDINATOR }).unwrap();
        let ended = cluster.finish(op);
        assert_eq!(ended.is_ok(), survives, "{ended:?}");
        assert_eq!(cluster.names("/out").is_empty(), !survives, "{:?}", cluster.names("/out"));
        if let Ok(summary) = ended {
            assert!(
                summary.attempts.len() < 40,
                "completed tasks are not repeated: {}",
                summary.attempts.len()
            );
        }
    }
}

#[test]
fn dependent_jobs_run_in_order_and_fail_with_their_predecessor() {
    let (mut cluster, first) = start_job(calm(1), config(6), job(6, 2));
    let output = |folder: &str, job: &Job| {
        let Output::Files { contents, .. } = job.output.clone() else { panic!() };
        Output::Files { folder: folder.into(), contents }
    };
    let one = job(6, 2).1;
    let next = |after: OpId, folder| Job {
        after: Some(after.0 as u32),
        output: output(folder, &one),
        ..one.clone()
    };
    let second = cluster.submit(&next(first, "/second"));
    let third = cluster.submit(&next(second, "/nowhere/else"));
    let fourth = cluster.submit(&next(third, "/fourth"));
    cluster.finish(second).unwrap();
    let at = |cluster: &Cluster, op| cluster.world.op(op).unwrap().answer.as_ref().unwrap().0;
    assert!(at(&cluster, first) < at(&cluster, second));
    assert!(cluster.finish(third).unwrap_err().contains("NoParent"));
    assert!(cluster.finish(fourth).unwrap_err().contains(&format!("{:?}", Failure::Before)));
}

#[test]
fn changed_input_fails_the_job() {
    let (files, mut one) = job(3, 1);
    let Input::Splits(splits) = &mut one.input else { panic!() };
    splits[1].sum = Some(7);
    let (mut cluster, op) = start_job(calm(1), config(3), (files, one));
    assert!(cluster.finish(op).unwrap_err().contains("Changed"));
    assert!(cluster.names("/out").is_empty(), "another job may write there");
}

/// Whenever the coordinator crashes, the failed job leaves no files behind, and can be submitted again.
#[test]
fn a_job_lost_in_a_crash_leaves_no_files() {
    for seed in 0..40 {
        let (mut cluster, op) = start_job(calm(seed), config(6), job(12, 4));
        for time in [seed * 60, 2 + seed % 7, 300] {
            cluster.run(time * MS).unwrap();
            cluster.world.apply(&Fault::crash(COORDINATOR)).unwrap();
            cluster.run(50 * MS).unwrap();
            cluster.world.apply(&Fault::Recover { node: COORDINATOR }).unwrap();
        }
        if cluster.finish(op).is_err() {
            assert!(cluster.names("/out").is_empty(), "seed {seed}: {:?}", cluster.names("/out"));
            let again = cluster.submit(&job(12, 4).1);
            cluster.finish(again).unwrap();
        }
    }
}
