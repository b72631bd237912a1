//! Checks that the fault runs catch each mutant.
use super::fault_runs::FaultRun;
use distlab_protocols::two_phase_commit::Mutant;

#[test]
fn every_mutant_is_caught() {
    let usual = FaultRun::default();
    let cooperative = FaultRun { cooperative: true, ..usual };
    let mutants = [
        (Mutant::ForgetVote, usual),
        (Mutant::ForgetDecision, usual),
        (Mutant::VoteBeforeSync, usual),
        (Mutant::DecideBeforeSync, usual),
        (Mutant::AbortAfterYes, usual),
        (Mutant::VoteAfterAbort, usual),
        (Mutant::CommitWithoutAllVotes, usual),
        (Mutant::GuessAbort, cooperative),
        (Mutant::UnlockEarly, usual),
        (Mutant::ForgetLocks, usual),
    ];
    let mut missed = Vec::new();
    for (mutant, fault_run) in mutants {
        let fault_run = FaultRun { mutant: Some(mutant), ..fault_run };
        match (0..200).find_map(|seed| fault_run.run_seed(seed).err().map(|why| (seed, why))) {
            Some((seed, why)) => {
                println!("{mutant:?}: seed {seed}: {}", why.lines().next().unwrap_or_default())
            }
            None => missed.push(mutant),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
