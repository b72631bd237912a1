//! Clusters that break one rule each: the test of the tests.
use super::storm::Storm;
use super::*;
use distlab::protocols::spanner::Mutant;

/// Each breaks what its rule is for, in a storm that everybody survives who keeps the rule.
#[test]
fn storms_find_who_breaks_a_rule() {
    let usual = Storm::default();
    // Few keys, fast messages and clocks that are far off: where what is shown too early shows.
    let clocks = Storm { keys: 2, latency: MS / 5, epsilon: 20 * MS, ..usual };
    // Where a question and a late commit message meet in the log.
    let slow = Storm { latency: 40 * MS, ..usual };
    let storms = [
        (Mutant::IgnoreVotes, clocks, "ReadsStand"),
        (Mutant::KeepLast, clocks, "strict-serializable"),
        (Mutant::AnswerEarly, clocks, "ExternalConsistency"),
        (Mutant::ShowEarly, clocks, "strict-serializable"),
        (Mutant::UnsafeTime, usual, "ReadsStand"),
        (Mutant::IgnoreLease, usual, "ReadsStand"),
        (Mutant::LeaveEarly, clocks, "ReadsStand"),
        (Mutant::ForgetPrepared, usual, "PreparedLocked"),
        (Mutant::IgnoreTerm, usual, "strict-serializable"),
        (Mutant::WoundPrepared, usual, "PreparedLocked"),
        (Mutant::AbortUnwritten, usual, "DecidedOnce"),
        (Mutant::LastOutcomeCounts, slow, "DecidedOnce"),
    ];
    let mut missed = Vec::new();
    for (mutant, storm, breaks) in storms {
        let found = (0..2_000).find(|seed| match (Storm { mutant: Some(mutant), ..storm }).play(*seed) {
            Err(why) if why.starts_with(breaks) => true,
            Err(why) if std::env::var_os("VERBOSE").is_some() => {
                println!("{mutant:?}: seed {seed}: {}", why.lines().next().unwrap_or_default());
                false
            }
            _ => false,
        });
        match found {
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
