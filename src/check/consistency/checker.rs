//! The entry point of consistency checking: selects the checker for a model, and shrinks counterexamples.
use super::budget::Budget;
use super::error::Error;
use super::history::{History, Kind};
use super::model::Model;
use super::shrink::faithful::{Original, Unlinked};
use super::shrink::{Counterexample, EFFORT, Limits, smallest};
use super::spec::{Machine, Spec, SpecError};
use super::verdict::{Flaw, Verdict};
use super::{
    bank, causal, coarse_times, eventual, linearizable, release, sequential, sessions, siblings,
    transactions, views,
};

/// The type of the objects on which a history operates.
pub enum Objects<'a> {
    /// One of the built-in specifications.
    Spec(Spec),
    /// A user-defined specification.
    Own(&'a mut dyn Machine),
    /// Multi-value registers, whose reads return all concurrent values: see [`siblings`].
    Siblings,
    /// Registers with a known version order, as (key, values from oldest to newest). Only for transactions:
    /// with this order, isolation levels are decided without a search.
    Versions(Vec<(u32, Vec<u32>)>),
}

/// Checks a history against a model, with the best available algorithm.
///
/// # Errors
/// Returns an [`Error`] if the model or the specification is not defined for the history.
pub fn check(
    history: &History,
    model: Model,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    let verdict = check_unqualified(history, model, objects, budget)?;
    match (model, objects, verdict.ok) {
        (Model::Eventual, Objects::Spec(spec), Some(true)) => {
            eventual::replicated::qualify(history, spec, budget, verdict)
        }
        _ => Ok(verdict),
    }
}

/// Like [`check`], but does not examine whether a pass is evidence, which shrinking need not know.
fn check_unqualified(
    history: &History,
    model: Model,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    let mut verdict = dispatch(history, model, objects, budget)?;
    if let Some(flaw) = &mut verdict.flaw {
        flaw.blame_last_of_cycle(history);
    }
    Ok(verdict)
}

fn dispatch(
    history: &History,
    model: Model,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    if history.is_transactional() && !model.is_transactional() && !model.is_invariant() {
        return Err(Error::NotDefined {
            model,
            what: "transactions".to_owned(),
            hint: "use an isolation level from read-uncommitted to strict-serializable".to_owned(),
        });
    }
    match (model, objects) {
        (_, Objects::Siblings) => {
            coarse_times::check_by_intervals(history, budget, &mut |history, budget| {
                siblings::check(history, model, budget)
            })
        }
        (_, Objects::Versions(_)) if !model.is_transactional() => Err(Error::NotDefined {
            model,
            what: "known versions".to_owned(),
            hint:
                "a version order applies only to isolation levels (read-uncommitted to strict-serializable)"
                    .to_owned(),
        }),
        (_, Objects::Versions(versions)) => {
            transactions::check_with_versions(history, model, versions, budget)
        }
        (Model::Linearizable, Objects::Spec(spec)) => linearizable::check(history, spec, budget),
        (Model::Linearizable, Objects::Own(machine)) => {
            linearizable::check_machine(history, *machine, budget)
        }
        (Model::Sequential, Objects::Spec(spec)) => sequential::check(history, spec, budget),
        (Model::Sequential, Objects::Own(machine)) => sequential::check_machine(history, *machine, budget),
        (Model::Causal | Model::CausalConvergence, _) => causal::check(history, model, budget),
        (Model::CausalMemory | Model::Pram, _) => views::check(history, model, budget),
        (
            Model::ReadYourWrites | Model::MonotonicReads | Model::MonotonicWrites | Model::WritesFollowReads,
            _,
        ) => sessions::check(history, model, budget),
        (Model::Eventual, objects) => match counter_or_set(history, objects) {
            Some(spec) => eventual::replicated::check(history, &spec, budget),
            None => eventual::check(history, budget),
        },
        (Model::Release | Model::LazyRelease, _) => {
            coarse_times::check_by_intervals(history, budget, &mut |history, budget| {
                release::check(history, model, budget)
            })
        }
        (Model::SetFull, _) => eventual::set_full::check(history, budget),
        (Model::Bank | Model::BankWithNegativeBalances, _) => bank::check(history, model),
        _ => transactions::check(history, model, budget),
    }
}

/// Returns the specification with which `eventual` checks a history, if its objects are counters or sets.
fn counter_or_set(history: &History, objects: &Objects<'_>) -> Option<Spec> {
    let Objects::Spec(spec) = objects else { return None };
    eventual::replicated::spec_of(history, spec)
}

/// Checks a history like [`check`], and shrinks a violation to a minimal counterexample.
///
/// The reason, the anomaly and the cycle are those of the whole history. The counterexample has all
/// operations that they name, and shows the same anomaly on its own. Culprits that it does not need are
/// dropped.
///
/// # Errors
/// Returns the same errors as [`check`].
pub fn check_and_shrink(
    history: &History,
    model: Model,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
) -> Result<Verdict, Error> {
    let mut verdict = check(history, model, objects, budget)?;
    if let Some(flaw) = &mut verdict.flaw {
        let found = counterexample(history, model, flaw, objects, budget);
        flaw.culprits.retain(|row| found.rows.binary_search(row).is_ok());
        flaw.counterexample.clone_from(&found.rows);
        verdict.counterexample = Some(found);
    }
    Ok(verdict)
}

/// Returns a sub-history that shows `flaw`, with the operations that its reason names.
fn counterexample(
    history: &History,
    model: Model,
    flaw: &Flaw,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
) -> Counterexample {
    let unlinked = match (model, &*objects) {
        (Model::Linearizable | Model::Sequential, Objects::Own(_)) => Unlinked::CustomUpdates,
        (Model::Linearizable | Model::Sequential, _) => Unlinked::Updates,
        (Model::Eventual, objects) if counter_or_set(history, objects).is_some() => Unlinked::Everything,
        _ => Unlinked::Nothing,
    };
    let original = Original { history, model, flaw, unlinked };
    let has_unlinked = (0..history.len()).any(|row| original.is_unlinked(row));
    let limits = Limits {
        effort_without_progress: if has_unlinked {
            EFFORT_WITH_UNLINKED + 16 * history.len() as u64
        } else {
            EFFORT
        },
        required: &flaw.named(history),
        keeps_sources: model == Model::Linearizable && matches!(objects, Objects::Spec(_)),
    };
    let mut fails = |rows: &[u32], part: &History| {
        let result = match &mut *objects {
            Objects::Own(machine) => {
                let mut machine = Renumbered { machine: &mut **machine, rows };
                check_unqualified(part, model, &mut Objects::Own(&mut machine), budget)
            }
            spec => check_unqualified(part, model, spec, budget),
        };
        result.ok().and_then(|verdict| verdict.flaw).is_some_and(|found| original.is_shown_by(rows, &found))
    };
    // The culprits of a set or a bank usually fail on their own.
    if model.is_invariant() {
        let mut rows = flaw.culprits.clone();
        rows.sort_unstable();
        let part = history.select(&rows);
        if limits.required.iter().all(|row| rows.contains(row)) && fails(&rows, &part) {
            return Counterexample { rows, history: part };
        }
    }
    smallest(history, flaw, &limits, &mut fails)
}

/// Maximum number of rows to check without progress while shrinking a history with [`Unlinked`] updates, in
/// addition to 16 for each operation. Few of these can be removed, and trying each of them takes quadratic
/// time.
const EFFORT_WITH_UNLINKED: u64 = 300_000;

/// Wraps a user-defined specification for the sub-history of `rows`, translating its row numbers back to
/// those of the whole history.
struct Renumbered<'a> {
    machine: &'a mut dyn Machine,
    rows: &'a [u32],
}

impl Machine for Renumbered<'_> {
    fn initial(&mut self, group: u32) -> Result<u32, SpecError> {
        self.machine.initial(group)
    }
    fn step(&mut self, state: u32, row: u32) -> Result<Option<u32>, SpecError> {
        self.machine.step(state, self.rows[row as usize])
    }
    fn partition(&mut self, row: u32) -> Result<u32, SpecError> {
        self.machine.partition(self.rows[row as usize])
    }
    fn observes(&self, row: u32) -> bool {
        self.machine.observes(self.rows[row as usize])
    }
    fn show(&self, state: u32) -> String {
        self.machine.show(state)
    }
}

/// Returns the models of the [hierarchy](Model::hierarchy) that apply to a history. Each is listed before the weaker
/// models that it implies.
pub fn applicable_models(history: &History) -> Vec<Model> {
    let has = |kinds: &[Kind]| history.kind.iter().any(|kind| kinds.contains(kind));
    let only = |kinds: &[Kind]| history.kind.iter().all(|kind| kinds.contains(kind));
    const PLAIN: [Kind; 2] = [Kind::READ, Kind::WRITE];
    const LOCKED: [Kind; 4] = [Kind::READ, Kind::WRITE, Kind::ACQUIRE, Kind::RELEASE];
    let chosen: fn(&Model) -> bool = match () {
        () if history.is_transactional() => |it| it.is_transactional(),
        () if only(&PLAIN) => {
            |it| !it.is_transactional() && !matches!(it, Model::Release | Model::LazyRelease)
        }
        () if only(&LOCKED) && has(&PLAIN) => |it| matches!(it, Model::Release | Model::LazyRelease),
        () if eventual::replicated::applies(history) => {
            |it| matches!(it, Model::Linearizable | Model::Sequential | Model::Eventual)
        }
        () => |it| matches!(it, Model::Linearizable | Model::Sequential),
    };
    Model::hierarchy().filter(chosen).collect()
}

#[cfg(test)]
mod tests {
    use super::super::arbitrary::{Rng, Shape, registers};
    use super::super::shrink::without_each;
    use super::*;

    const SPEC: fn() -> Objects<'static> = || Objects::Spec(Spec::Kv);

    fn shape(rng: &mut Rng) -> Shape {
        Shape {
            processes: 2 + rng.below(3),
            operations: 3 + rng.below(6) as usize,
            keys: 1 + rng.below(2),
            values: rng.below(2) * 2,
            bad_reads: rng.below(60),
            unknown: rng.below(30),
        }
    }

    /// Whenever a model holds on a random history, all models that it implies hold too.
    #[test]
    #[ignore = "slow: make test-all"]
    fn implications_between_models_hold_on_random_histories() {
        let mut held = [0; Model::ALL.len()];
        let runs = 8_000;
        for seed in 0..runs {
            let mut rng = Rng::new(seed);
            let shape = shape(&mut rng);
            let mut plain = registers(&mut rng, shape);
            if seed % 4 == 0 {
                plain = plain.coarser(2 + rng.below(4) as u32);
            }
            for history in [&plain, &plain.as_transactions()] {
                let ok =
                    |model| check(history, model, &mut SPEC(), &Budget::default()).expect("it is defined").ok;
                let verdicts: Vec<_> =
                    applicable_models(history).into_iter().map(|model| (model, ok(model))).collect();
                for (model, ok) in &verdicts {
                    held[*model as usize] += u64::from(*ok == Some(true));
                    let implied = model.all_implied();
                    for (weaker, weaker_ok) in verdicts.iter().filter(|it| implied.contains(&it.0)) {
                        let fine = *ok != Some(true) || *weaker_ok == Some(true);
                        assert!(fine, "seed {seed}: {model} holds, {weaker} does not: {history:?}");
                    }
                }
            }
        }
        for model in Model::hierarchy().filter(|it| !matches!(it, Model::Release | Model::LazyRelease)) {
            let held = held[model as usize];
            // Every value that these histories read was written, which is all that read uncommitted requires.
            let may_fail = model != Model::ReadUncommitted;
            assert!(held > runs / 10 && (held < runs || !may_fail), "{model}: {held}");
        }
    }

    /// Every counterexample shows the violation of the whole history, and no part of it does.
    #[test]
    fn counterexamples_are_minimal() {
        let mut shrunk = [0; Model::ALL.len()];
        for seed in 0..1_500 {
            let mut rng = Rng::new(seed);
            let shape = Shape { operations: 6 + rng.below(10) as usize, bad_reads: 40, ..shape(&mut rng) };
            let plain = registers(&mut rng, shape);
            for history in [&plain, &plain.as_transactions()] {
                for model in applicable_models(history) {
                    let flaw_of = |part: &History| {
                        check(part, model, &mut SPEC(), &Budget::default()).expect("defined").flaw
                    };
                    let result = check_and_shrink(history, model, &mut SPEC(), &Budget::default());
                    let verdict = result.expect("defined");
                    let (Some(flaw), Some(found)) = (verdict.flaw, verdict.counterexample) else { continue };
                    let whole = flaw_of(history).expect("it fails without shrinking too");
                    assert_eq!(
                        (&flaw.reason, &flaw.cycle),
                        (&whole.reason, &whole.cycle),
                        "seed {seed}, {model}"
                    );
                    let original = Original { history, model, flaw: &whole, unlinked: Unlinked::Nothing };
                    let shows = |rows: &[u32], part: &History| {
                        whole.named(history).iter().all(|row| rows.contains(row))
                            && flaw_of(part).is_some_and(|found| original.is_shown_by(rows, &found))
                    };
                    assert!(shows(&found.rows, &found.history), "seed {seed}, {model}");
                    assert!(flaw.culprits.iter().all(|row| found.rows.contains(row)), "seed {seed}, {model}");
                    // With repeated values, linearizability also keeps the other possible sources of a read.
                    if model != Model::Linearizable || verdict.algorithm.starts_with("zones") {
                        for (rows, smaller) in without_each(&found.history) {
                            let rows: Vec<u32> = rows.iter().map(|row| found.rows[*row as usize]).collect();
                            assert!(!shows(&rows, &smaller), "seed {seed}, {model}: {:?}", found.history);
                        }
                    }
                    shrunk[model as usize] += 1;
                }
            }
        }
        assert!(
            [Model::Linearizable, Model::Causal, Model::Serializable]
                .iter()
                .all(|it| shrunk[*it as usize] > 200)
        );
    }
}
