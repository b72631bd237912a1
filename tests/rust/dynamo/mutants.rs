//! Servers that break one rule each: the test of the tests.
use super::storm::Storm;
use super::*;
use distlab::protocols::dynamo::Mutant;

/// Each breaks the invariant that its rule is for, in a storm that everybody survives who keeps the rule.
#[test]
fn storms_find_who_breaks_a_rule() {
    let usual = Storm::default();
    let deletes = Storm { deletes: true, window: 100 * MS, grace: Some(150 * MS), keys: 2, ..usual };
    let storms = [
        (Mutant::ReapEarly, deletes, "TombstonesKept"),
        (Mutant::SameActor, deletes, "NamesOnce"),
        (Mutant::CountTwice, Storm { servers: 3, hints: Hints::Next, w: 3, ..usual }, "AnsweredKept"),
        (Mutant::OneClock, usual, "OnlyCoveredGo"),
        (Mutant::HastyRing, Storm { changes: true, ..usual }, "RingsMeet"),
        (Mutant::DropHint, usual, "HintsKept"),
        (Mutant::Unmarked, usual, "TreesEqualStore"),
        (Mutant::AckBeforeSync, Storm { servers: 3, w: 3, ..usual }, "AnsweredKept"),
    ];
    let mut missed = Vec::new();
    for (mutant, storm, breaks) in storms {
        let broken = |seed: &u64| {
            (Storm { mutant: Some(mutant), ..storm }).play(*seed).is_err_and(|why| why.starts_with(breaks))
        };
        match (0..400).find(broken) {
            Some(seed) => {
                println!("{mutant:?}: seed {seed}: {breaks}");
                let kept = storm.play(seed).err();
                assert_eq!(kept, None, "{mutant:?}: seed {seed} breaks without it, too");
            }
            None => missed.push((mutant, breaks)),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
