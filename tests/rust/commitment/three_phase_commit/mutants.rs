//! Checks that the fault runs catch each mutant. `SkipPrecommit` needs three precisely timed crashes, which
//! is too rare for random runs, so `crashes.rs` tests it.
use super::fault_runs::FaultRun;
use distlab_protocols::three_phase_commit::Mutant;

#[test]
fn every_mutant_is_caught() {
    let mutants = [
        Mutant::ForgetVote,
        Mutant::ForgetDecision,
        Mutant::VoteBeforeSync,
        Mutant::CommitWithoutAllVotes,
        Mutant::ResolveAlone,
        Mutant::CountRecovered,
        Mutant::RecoverAlone,
    ];
    let mut missed = Vec::new();
    for mutant in mutants {
        let fault_run = FaultRun { mutant: Some(mutant), ..FaultRun::default() };
        match (0..1_000).find_map(|seed| fault_run.run_seed(seed).err().map(|why| (seed, why))) {
            Some((seed, why)) => {
                println!("{mutant:?}: seed {seed}: {}", why.lines().next().unwrap_or_default())
            }
            None => missed.push(mutant),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}");
}
