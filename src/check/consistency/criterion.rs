//! Everything that a history can be checked against by name: the [`Model`]s, Elle's other isolation levels,
//! and the invariants of Jepsen's set and bank tests.
use std::fmt;

use super::bank::Overdrafts;
use super::checker::{self, CheckOutcome, Objects};
use super::model::{Model, normalize_model};
use super::shrink::faithful::{Original, Unlinked};
use super::shrink::{Counterexample, EFFORT, Limits, smallest_within};
use super::{Budget, Error, Flaw, History, Verdict, Witness, bank, eventual, transactions};

/// A correctness criterion for histories.
///
/// The isolation levels have the definitions of Adya (*Weak Consistency*, 1999) and of Cerone, Bernardi and
/// Gotsman (CONCUR 2015), and the names of `elle.consistency-model`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Criterion {
    /// One of the models that [`checker::check`] checks.
    Model(Model),
    /// Snapshot isolation in which each snapshot includes all transactions that completed before it began
    /// (Daudjee and Salem 2006).
    StrongSnapshotIsolation,
    /// Parallel snapshot isolation: causality without lost updates. It allows long forks.
    ParallelSnapshotIsolation,
    /// Adya's PL-FCV. It differs from consistent view only by the store's internal start times, which
    /// histories do not have.
    ForwardConsistentView,
    /// Adya's PL-2+: read committed, and no cycle with exactly one anti-dependency (G-single). Without
    /// predicate reads, this is also parallel snapshot isolation.
    ConsistentView,
    /// Read atomic, and of two transactions that write the same key, one sees the other.
    UpdateAtomic,
    /// Adya's PL-2L: read committed, and a read sees all transactions on which the earlier accesses of its
    /// transaction depend (G-monotonic).
    MonotonicView,
    /// Adya's PL-CS: read committed, and no other transaction writes a key between a transaction's read and
    /// its write of that key (G-cursor, lost update).
    CursorStability,
    /// Read committed with a commit order that respects real-time order.
    StrongReadCommitted,
    /// Read uncommitted with a commit order that respects real-time order.
    StrongReadUncommitted,
    /// Read uncommitted with a commit order that respects session order.
    StrongSessionReadUncommitted,
    /// Jepsen's `set-full`: no element of a grow-only set is lost, even if the adds go on to the end.
    SetFull,
    /// Jepsen's bank invariant: every read of the accounts has the same total, and no negative balance.
    Bank,
    /// Like [`Bank`](Self::Bank), but balances may be negative.
    BankWithNegativeBalances,
}

/// The criteria other than models, with their names.
const NAMED: [(Criterion, &str); 13] = [
    (Criterion::StrongSnapshotIsolation, "strong-snapshot-isolation"),
    (Criterion::ParallelSnapshotIsolation, "parallel-snapshot-isolation"),
    (Criterion::ForwardConsistentView, "forward-consistent-view"),
    (Criterion::ConsistentView, "consistent-view"),
    (Criterion::UpdateAtomic, "update-atomic"),
    (Criterion::MonotonicView, "monotonic-view"),
    (Criterion::CursorStability, "cursor-stability"),
    (Criterion::StrongReadCommitted, "strong-read-committed"),
    (Criterion::StrongReadUncommitted, "strong-read-uncommitted"),
    (Criterion::StrongSessionReadUncommitted, "strong-session-read-uncommitted"),
    (Criterion::SetFull, "set-full"),
    (Criterion::Bank, "bank"),
    (Criterion::BankWithNegativeBalances, "bank-negative-balances"),
];

/// The result of checking a history against a [`Criterion`].
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Assessment {
    /// Whether the history satisfies the criterion, or `None` if the check was inconclusive.
    pub ok: Option<bool>,
    /// The name of the algorithm.
    pub algorithm: String,
    /// Number of states (configurations, edges, reads, and so on) that the checker visited.
    pub states: u64,
    /// Evidence that the criterion holds, if `ok` is `Some(true)`.
    pub witness: Option<Witness>,
    /// The violation, if `ok` is `Some(false)`.
    pub flaw: Option<Flaw>,
    /// A sub-history that fails on its own, if the violation was shrunk.
    pub counterexample: Option<Counterexample>,
    /// If there is no violation, a summary of the findings or the cause of an inconclusive check. It may be
    /// empty.
    pub remark: String,
    /// The reason why a pass is no evidence, if the checker knows one.
    pub vacuous: Option<String>,
}

impl From<Verdict> for Assessment {
    fn from(Verdict { ok, algorithm, states, witness, flaw, .. }: Verdict) -> Self {
        Self { ok, algorithm, states, witness, flaw, ..Self::default() }
    }
}

impl Assessment {
    /// Returns a violation if there is a `flaw`, and otherwise a pass that needs no order.
    pub(super) fn of(algorithm: &str, states: u64, flaw: Option<Flaw>) -> Self {
        let (ok, witness) = (Some(flaw.is_none()), flaw.is_none().then_some(Witness::Absence));
        Self { ok, algorithm: algorithm.to_owned(), states, witness, flaw, ..Self::default() }
    }
}

impl From<Model> for Criterion {
    fn from(model: Model) -> Self {
        Self::Model(model)
    }
}

impl Criterion {
    /// Returns all criteria, starting with [`Model::ALL`].
    pub fn all() -> impl Iterator<Item = Self> {
        Model::ALL.into_iter().map(Self::Model).chain(NAMED.map(|(criterion, _)| criterion))
    }

    /// Returns the name, in lower case with hyphens.
    pub fn name(self) -> &'static str {
        match self {
            Self::Model(model) => model.name(),
            _ => NAMED.iter().find(|(criterion, _)| *criterion == self).map_or("", |(_, name)| name),
        }
    }

    /// Parses a name or a synonym (`psi`, `PL-2+`), with the tolerance of [`Model::parse`].
    pub fn parse(name: &str) -> Option<Self> {
        let plain = normalize_model(name);
        let synonym = match plain.as_str() {
            "strongsi" => Some(Self::StrongSnapshotIsolation),
            "psi" => Some(Self::ParallelSnapshotIsolation),
            "plfcv" => Some(Self::ForwardConsistentView),
            "pl2+" => Some(Self::ConsistentView),
            "ua" => Some(Self::UpdateAtomic),
            "pl2l" => Some(Self::MonotonicView),
            "cs" | "plcs" => Some(Self::CursorStability),
            "strongpl2" => Some(Self::StrongReadCommitted),
            "strongpl1" => Some(Self::StrongReadUncommitted),
            "strongsessionpl1" => Some(Self::StrongSessionReadUncommitted),
            _ => Model::parse(name).map(Self::Model),
        };
        synonym.or_else(|| Self::all().find(|criterion| normalize_model(criterion.name()) == plain))
    }

    /// Returns `true` if this is an isolation level for transactions.
    pub fn is_transactional(self) -> bool {
        self.base().is_transactional()
    }

    /// Returns the model that this criterion refines. An isolation level implies its base, and the errors of
    /// a check name the base.
    pub fn base(self) -> Model {
        match self {
            Self::Model(model) => model,
            Self::StrongSnapshotIsolation => Model::StrongSessionSnapshotIsolation,
            Self::ParallelSnapshotIsolation
            | Self::ForwardConsistentView
            | Self::ConsistentView
            | Self::UpdateAtomic => Model::ReadAtomic,
            Self::MonotonicView => Model::MonotonicAtomicView,
            Self::CursorStability => Model::ReadCommitted,
            Self::StrongReadCommitted => Model::StrongSessionReadCommitted,
            Self::StrongReadUncommitted | Self::StrongSessionReadUncommitted => Model::ReadUncommitted,
            Self::SetFull | Self::Bank | Self::BankWithNegativeBalances => Model::Eventual,
        }
    }

    /// Checks a history, with the best available algorithm.
    ///
    /// # Errors
    /// Returns an [`Error`] if the criterion or the specification is not defined for the history.
    pub fn check(
        self,
        history: &History,
        objects: &mut Objects<'_>,
        budget: &Budget<'_>,
    ) -> Result<Assessment, Error> {
        let mut assessment = match (self, objects) {
            (Self::Model(model), objects) => {
                let assessment = checker::check(history, model, objects, budget)?.into();
                return self.qualify(history, objects, budget, assessment);
            }
            (_, Objects::Versions(versions)) if self.is_transactional() => {
                transactions::lists::check_level_with_versions(history, self, versions, budget)
                    .map(Into::into)
            }
            (Self::SetFull, Objects::Spec(_)) => eventual::set_full::check(history, budget),
            (Self::Bank, Objects::Spec(_)) => bank::check(history, Overdrafts::Forbidden),
            (Self::BankWithNegativeBalances, Objects::Spec(_)) => bank::check(history, Overdrafts::Allowed),
            (_, Objects::Spec(_)) => transactions::check_level(history, self, budget).map(Into::into),
            (_, objects) => Err(Error::NotDefined {
                model: self.base(),
                what: match objects {
                    Objects::Versions(_) => "known versions",
                    Objects::Siblings => "stores with siblings",
                    _ => "a user-defined specification",
                }
                .to_owned(),
                hint: "omit that argument".to_owned(),
            }),
        }?;
        if let Some(flaw) = &mut assessment.flaw {
            flaw.blame_last_of_cycle(history);
        }
        Ok(assessment)
    }

    /// Like [`check`](Self::check), but also shrinks a violation to a counterexample.
    ///
    /// # Errors
    /// Returns the errors of [`check`](Self::check).
    pub fn check_and_shrink(
        self,
        history: &History,
        objects: &mut Objects<'_>,
        budget: &Budget<'_>,
    ) -> Result<Assessment, Error> {
        if let Self::Model(model) = self {
            let CheckOutcome { verdict, counterexample } =
                checker::check_and_shrink(history, model, objects, budget)?;
            return self.qualify(history, objects, budget, Assessment { counterexample, ..verdict.into() });
        }
        let mut assessment = self.check(history, objects, budget)?;
        if let Some(flaw) = &mut assessment.flaw {
            let found = self.counterexample(history, flaw, objects, budget);
            flaw.culprits.retain(|row| found.rows.contains(row));
            flaw.counterexample.clone_from(&found.rows);
            assessment.counterexample = Some(found);
        }
        Ok(assessment)
    }

    /// Returns a sub-history that shows `flaw`, with the operations that its reason names. The culprits of
    /// a set or a bank usually are one already.
    fn counterexample(
        self,
        history: &History,
        flaw: &Flaw,
        objects: &mut Objects<'_>,
        budget: &Budget<'_>,
    ) -> Counterexample {
        let named = flaw.named(history);
        let original = Original { history, model: self.base(), flaw, unlinked: Unlinked::Nothing };
        let mut fails = |rows: &[u32], part: &History| {
            let found = self.check(part, objects, budget).ok().and_then(|assessment| assessment.flaw);
            named.iter().all(|row| rows.binary_search(row).is_ok())
                && found.is_some_and(|found| original.is_shown_by(rows, &found))
        };
        if !self.is_transactional() {
            let mut rows = flaw.culprits.clone();
            rows.sort_unstable();
            let part = history.select(&rows);
            if fails(&rows, &part) {
                return Counterexample { rows, history: part };
            }
        }
        let limits = Limits { effort_without_progress: EFFORT, required: &named, keeps_sources: false };
        smallest_within(history, flaw, &limits, &mut fails)
    }

    /// Adds the reservations about a pass that a [`Verdict`] cannot express.
    fn qualify(
        self,
        history: &History,
        objects: &Objects<'_>,
        budget: &Budget<'_>,
        assessment: Assessment,
    ) -> Result<Assessment, Error> {
        match (self, objects, assessment.ok) {
            (Self::Model(Model::Eventual), Objects::Spec(spec), Some(true)) => {
                eventual::replicated::qualify(history, spec, budget, assessment)
            }
            _ => Ok(assessment),
        }
    }
}

impl fmt::Display for Criterion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
