//! Mutation tests: the checks must detect each deliberate bug.
use super::fault_injection::FaultRun;
use super::*;
use distlab_protocols::spanner::Mutant;

/// Each mutant violates the property that its rule protects, under faults that the correct protocol survives.
#[test]
fn fault_injection_catches_every_mutant() {
    let usual = FaultRun::default();
    // Few keys, fast messages and large clock errors expose reads that return a version too early.
    let clocks = FaultRun { keys: 2, latency: MS / 5, epsilon: 20 * MS, ..usual };
    // Slow messages make a query for an outcome race with a late commit request.
    let slow = FaultRun { latency: 40 * MS, ..usual };
    let scenarios = [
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
    for (mutant, scenario, breaks) in scenarios {
        let found =
            (0..2_000).find(|seed| match (FaultRun { mutant: Some(mutant), ..scenario }).execute(*seed) {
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
                let kept = scenario.execute(seed).err();
                assert_eq!(kept, None, "{mutant:?}: seed {seed} also fails without the mutant");
            }
            None => missed.push((mutant, breaks)),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
