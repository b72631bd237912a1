//! How often tasks run, and what becomes of jobs that cannot end.
use super::*;
use distlab::protocols::map_reduce::Failure;

#[test]
fn if_nothing_dies_every_task_runs_once() {
    let (mut cluster, op) = at_work(calm(1), config(6), job(20, 5));
    let summary = cluster.finish(op).unwrap();
    assert_eq!(summary.attempts.len(), 25);
    assert_eq!((summary.read.iter().sum::<u64>(), summary.counted.len()), (20 * 64, 0));
    assert!(summary.read[0] > summary.read[1] + summary.read[2], "most input is close: {:?}", summary.read);
    for reduce in 0..5 {
        assert_eq!(cluster.file(&format!("/out/part-{reduce:05}")), Some(job(20, 5).1.content(reduce, None)));
    }
}

/// A machine crashes when some map tasks have ended there. How many attempts were done, and how many map tasks it had.
fn crash(seed: u64, is_time: impl Fn(&Course) -> Option<usize>) -> (usize, usize) {
    let (mut cluster, op) = at_work(calm(seed), config(6), job(20, 5));
    let victim = loop {
        cluster.run(5 * MS).unwrap();
        if let Some(machine) = cluster.course(op).and_then(&is_time) {
            break machine;
        }
    };
    let had = cluster.course(op).unwrap().kept[victim].maps().len();
    cluster.world.apply(&Fault::crash(cluster.machines[victim])).unwrap();
    let summary = cluster.finish(op).unwrap();
    (ended(&summary, Kind::Map, &[How::Done, How::Undone]), had)
}

#[test]
fn all_map_tasks_of_a_lost_machine_run_again_while_anybody_needs_them() {
    for seed in 0..20 {
        let (done, had) =
            crash(seed, |it| it.kept.iter().position(|it| it.maps().len() == 1 + seed as usize % 3));
        assert_eq!((done, had), (20 + had, 1 + seed as usize % 3), "seed {seed}");
    }
}

#[test]
fn none_runs_again_after_the_last_reduce_task() {
    for seed in 0..5 {
        let over = |it: &Course| it.reduces.iter().all(|it| it.winner.is_some()).then_some(0);
        assert_eq!(crash(seed, over).0, 20, "seed {seed}");
    }
}

#[test]
fn a_coordinator_that_crashes_ends_its_jobs_unless_it_has_written_down_how_far_they_were() {
    for (checkpoint, goes_on) in [(None, false), (Some(300 * MS), true)] {
        let (mut cluster, op) = at_work(calm(1), Config { checkpoint, ..config(6) }, job(20, 5));
        cluster.run(800 * MS).unwrap();
        cluster.world.apply(&Fault::crash(COORDINATOR)).unwrap();
        cluster.run(100 * MS).unwrap();
        cluster.world.apply(&Fault::Recover { node: COORDINATOR }).unwrap();
        let ended = cluster.finish(op);
        assert_eq!(ended.is_ok(), goes_on, "{ended:?}");
        assert_eq!(cluster.names("/out").is_empty(), !goes_on, "{:?}", cluster.names("/out"));
        if let Ok(summary) = ended {
            assert!(
                summary.attempts.len() < 40,
                "what was done is not done again: {}",
                summary.attempts.len()
            );
        }
    }
}

#[test]
fn jobs_follow_each_other_and_fail_with_the_one_before() {
    let (mut cluster, first) = at_work(calm(1), config(6), job(6, 2));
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
fn input_that_has_changed_is_noticed() {
    let (files, mut one) = job(3, 1);
    let Input::Splits(splits) = &mut one.input else { panic!() };
    splits[1].sum = Some(7);
    let (mut cluster, op) = at_work(calm(1), config(3), (files, one));
    assert!(cluster.finish(op).unwrap_err().contains("Changed"));
    assert!(cluster.names("/out").is_empty(), "another job may write there");
}

/// Whatever the coordinator was at when it crashed, nothing is left of its job, and another one may have its place.
#[test]
fn nothing_is_left_of_a_job_that_was_forgotten() {
    for seed in 0..40 {
        let (mut cluster, op) = at_work(calm(seed), config(6), job(12, 4));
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
