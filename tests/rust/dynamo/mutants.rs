//! Mutation tests: the invariants must detect each deliberate bug.
use super::fault_injection::FaultRun;
use super::*;
use distlab_protocols::dynamo::Mutant;

/// Each mutant violates the invariant that its rule protects, under faults that the correct protocol
/// survives.
#[test]
fn fault_injection_catches_every_mutant() {
    let usual = FaultRun::default();
    let deletes = FaultRun { deletes: true, window: 100 * MS, grace: Some(150 * MS), keys: 2, ..usual };
    let scenarios = [
        (Mutant::ReapEarly, deletes, "TombstonesKept"),
        (Mutant::SameActor, deletes, "NamesOnce"),
        (Mutant::CountTwice, FaultRun { servers: 3, hints: Hints::Next, w: 3, ..usual }, "AnsweredKept"),
        (Mutant::OneClock, usual, "OnlyCoveredGo"),
        (Mutant::HastyRing, FaultRun { changes: true, ..usual }, "RingsMeet"),
        (Mutant::DropHint, usual, "HintsKept"),
        (Mutant::Unmarked, usual, "TreesEqualStore"),
        (Mutant::AckBeforeSync, FaultRun { servers: 3, w: 3, ..usual }, "AnsweredKept"),
    ];
    let mut missed = Vec::new();
    for (mutant, scenario, breaks) in scenarios {
        let broken = |seed: &u64| {
            (FaultRun { mutant: Some(mutant), ..scenario })
                .execute(*seed)
                .is_err_and(|why| why.starts_with(breaks))
        };
        match (0..400).find(broken) {
            Some(seed) => {
                println!("{mutant:?}: seed {seed}: {breaks}");
                let kept = scenario.execute(seed).err();
                assert_eq!(kept, None, "{mutant:?}: seed {seed} also fails without the mutant");
            }
            None => missed.push((mutant, breaks)),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
