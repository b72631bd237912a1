//! Tests of the race detector: known answers, and a comparison with the definition on random runs.
use super::Access::{Read, Write};
use super::Event::{Arrive, Depart, Release};
use super::*;
use crate::consistency::arbitrary::Rng;

const VARIABLES: [u64; 3] = [0, 8, 16];

fn access(kind: Access, address: u64, bytes: u32) -> Event {
    Event::Access { kind, address, bytes }
}

fn logs(events: &[&[Event]]) -> Vec<Log> {
    events.iter().map(|events| Log { events: events.to_vec(), ..Log::default() }).collect()
}

fn races(logs: &[Log]) -> Vec<Race> {
    find(logs, &VARIABLES, &Budget::default()).expect("valid logs")
}

#[test]
fn conflicting_accesses_race_unless_a_lock_or_a_barrier_orders_them() {
    let (write, read) = (access(Write, 8, 8), access(Read, 8, 8));
    let race = [Race { variable: 1, accesses: [(0, Read), (1, Write)] }];
    let acquire = Event::Acquire { machine: 1, epoch: 0 };
    assert_eq!(races(&logs(&[&[read], &[write]])), race);
    assert_eq!(races(&logs(&[&[read], &[read]])), []);
    assert_eq!(races(&logs(&[&[acquire, read], &[write, Release]])), []);
    assert_eq!(races(&logs(&[&[acquire, read], &[Release, write]])), race);
    assert_eq!(races(&logs(&[&[Arrive, Depart, read], &[write, Arrive, Depart]])), []);
    assert_eq!(races(&logs(&[&[Arrive, Depart, read], &[Arrive, Depart, write]])), race);
}

#[test]
fn only_the_variables_of_the_shared_bytes_race() {
    assert_eq!(races(&logs(&[&[access(Write, 0, 4)], &[access(Write, 4, 4), access(Write, 2, 0)]])), []);
    let found = races(&logs(&[&[access(Write, 0, 17)], &[access(Write, 15, 9)]]));
    assert_eq!(found.iter().map(|race| race.variable).collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn invalid_input_and_an_exceeded_budget_are_errors() {
    let error =
        |events: &[Event], variables: &[u64], budget| find(&logs(&[events; 2]), variables, &budget).err();
    let (write, all) = (access(Write, 0, 8), Budget::default());
    let unknown = Error::UnknownMachine { machine: 2, machines: 2 };
    assert_eq!(error(&[Event::Acquire { machine: 2, epoch: 0 }], &[0], all), Some(unknown));
    assert_eq!(error(&[write], &[4], all), Some(Error::UnknownAddress { address: 0 }));
    assert_eq!(error(&[write], &[8, 0], all), Some(Error::Unsorted));
    assert_eq!(error(&[write; 5_000], &[0], Budget { stop: &|| true, ..all }), Some(Error::Exhausted));
    assert_eq!(error(&[Release; 100], &[0], Budget { memory_bytes: 1_000, ..all }), Some(Error::Exhausted));
}

#[test]
fn logs_that_no_run_can_produce_do_not_panic() {
    for seed in 0..500 {
        let rng = &mut Rng::new(seed);
        let mut log = || Log {
            earlier_epochs: [0, 1, u32::MAX][rng.below(3) as usize],
            earlier_barriers: [0, 1, u32::MAX][rng.below(3) as usize],
            events: (0..12)
                .map(|_| match rng.below(6) {
                    0 => Arrive,
                    1 => Depart,
                    2 => Release,
                    3 => Event::Acquire { machine: rng.below(2) as usize, epoch: rng.below(3) },
                    4 => access(Write, u64::MAX - rng.below(9), u32::MAX),
                    _ => access(Read, rng.below(9), rng.below(9) as u32),
                })
                .collect(),
        };
        let found = races(&[log(), log()]);
        assert!(found.iter().all(|race| race.variable == 2), "seed {seed}");
    }
}

/// An event of a random run, with the indices of all events that happened before it.
struct Step {
    machine: usize,
    event: Event,
    past: BTreeSet<usize>,
}

fn ends_epoch(event: Event) -> bool {
    matches!(event, Release | Arrive)
}

fn random_run(rng: &mut Rng, machines: usize) -> Vec<Step> {
    let mut run: Vec<Step> = Vec::new();
    for _ in 0..60 {
        let machine = rng.below(machines as u64) as usize;
        let own = |of: usize| (0..run.len()).filter(|it| run[*it].machine == of).collect::<Vec<_>>();
        let only =
            |of: usize, event| own(of).into_iter().filter(|it| run[*it].event == event).collect::<Vec<_>>();
        let mut causes = own(machine);
        let event = if causes.last().is_some_and(|it| run[*it].event == Arrive) {
            let number = only(machine, Arrive).len() - 1;
            let arrivals = (0..machines).map(|other| only(other, Arrive).get(number).copied());
            let Some(arrivals) = arrivals.collect::<Option<Vec<_>>>() else { continue };
            causes.extend(arrivals);
            Depart
        } else {
            let from = rng.below(machines as u64) as usize;
            match (rng.below(10), only(from, Release).last()) {
                (0 | 1, _) => Arrive,
                (2 | 3, _) => Release,
                (4..=6, Some(release)) => {
                    causes.push(*release);
                    let earlier =
                        own(from).into_iter().filter(|it| it < release && ends_epoch(run[*it].event));
                    Event::Acquire { machine: from, epoch: earlier.count() as u64 }
                }
                _ => access([Read, Write][rng.below(2) as usize], rng.below(20), rng.below(9) as u32),
            }
        };
        let past = causes.iter().flat_map(|it| run[*it].past.iter().chain([it])).copied().collect();
        run.push(Step { machine, event, past });
    }
    run
}

/// Compares every two accesses from index `first` on, byte by byte.
fn races_by_definition(run: &[Step], first: usize) -> Vec<Race> {
    let range = |step: &Step| match step.event {
        Event::Access { kind, address, bytes } => (kind, address..address + u64::from(bytes)),
        _ => (Read, 0..0),
    };
    let mut found = BTreeSet::new();
    for later in first..run.len() {
        for earlier in (first..later).filter(|it| !run[later].past.contains(it)) {
            let ((one, bytes), (other, others)) = (range(&run[earlier]), range(&run[later]));
            let mut accesses = [(run[earlier].machine, one), (run[later].machine, other)];
            accesses.sort();
            for byte in bytes.filter(|it| others.contains(it) && (one, other) != (Read, Read)) {
                found.insert(Race { variable: (byte as usize / 8).min(2), accesses });
            }
        }
    }
    found.into_iter().collect()
}

#[test]
fn random_runs_have_the_races_of_the_definition_from_any_starting_point() {
    let mut racy = 0;
    for seed in 0..400 {
        let rng = &mut Rng::new(seed);
        let machines = 2 + rng.below(3) as usize;
        let run = random_run(rng, machines);
        let first = if rng.percent(50) { 0 } else { rng.below(run.len() as u64) as usize };
        let mut logs = vec![Log::default(); machines];
        for step in &run[..first] {
            logs[step.machine].earlier_epochs += u32::from(ends_epoch(step.event));
            logs[step.machine].earlier_barriers += u32::from(step.event == Arrive);
        }
        for step in &run[first..] {
            logs[step.machine].events.push(step.event);
        }
        let expected = races_by_definition(&run, first);
        assert_eq!(races(&logs), expected, "seed {seed}");
        racy += usize::from(!expected.is_empty());
    }
    assert!((100..390).contains(&racy), "{racy} of 400 runs have races");
}
