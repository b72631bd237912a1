//! Checks isolation levels on a dependency graph with known version orders.
use super::super::cycles::{self, Forbidden};
use super::super::graph::{Dependencies, Dependency, Graph, Layout, Link, Links, Part};
use super::super::isolation::Isolation;
use super::super::realtime::add_real_time;
use super::super::visibility::{self, Read, Transaction, Visibility};
use super::super::{Exhausted, Meter};
use super::dependencies;
use super::explain::Explainer;
use super::snapshot;
use super::versions::Versions;
use super::weak;
use crate::consistency::history::History;
use crate::consistency::{Budget, Flaw, Model, Verdict, Witness};

/// The name of the algorithm in verdicts.
pub(super) const ALGORITHM: &str = "Adya's graph from known versions (Elle 2020)";

/// Approximate memory use per access and per transaction, in bytes, over all tables.
const ACCESS_BYTES: u64 = 96;
const TRANSACTION_BYTES: u64 = 160;

/// Maximum number of violations to collect before choosing the one with the fewest operations.
const MAX_FLAWS: usize = 4;

/// The commit order of a subgraph, as its local transaction numbers, or a violation.
type CommitOrder = Result<Vec<u32>, Flaw>;

/// Checks a history with known versions. If the dependency graph is acyclic, every level holds, and this
/// takes O(transactions + accesses). Otherwise only the cyclic components are examined further.
pub(super) fn check(history: &History, versions: &Versions, model: Model, budget: &Budget<'_>) -> Verdict {
    let mut meter = Meter::new(budget);
    let bytes = ACCESS_BYTES * history.accesses.key.len() as u64
        + TRANSACTION_BYTES * versions.committed.len() as u64;
    let result =
        meter.afford(bytes).and_then(|()| Checker { history, versions, model }.check_graph(&mut meter));
    let verdict = match result {
        Err(Exhausted) => Verdict::unknown(model, ALGORITHM),
        Ok(Err(flaw)) => Verdict::fails(model, ALGORITHM, flaw),
        Ok(Ok(order)) => {
            let rows = order.iter().map(|it| versions.committed.rows[*it as usize]).collect();
            Verdict::holds(model, ALGORITHM, Witness::Order(rows))
        }
    };
    verdict.after(meter.spent())
}

struct Checker<'a> {
    history: &'a History,
    versions: &'a Versions,
    model: Model,
}

impl Checker<'_> {
    fn check_graph(&self, meter: &mut Meter<'_>) -> Result<CommitOrder, Exhausted> {
        let mut links = dependencies::links(self.history, self.versions, self.model.keeps_sessions());
        if self.model.keeps_real_time() {
            add_real_time(&mut links, self.history, &self.versions.committed);
        }
        let graph = Graph::new(&links, Layout::Single, Dependencies::ALL);
        let components = graph.components(meter)?;
        if components.is_acyclic() {
            return Ok(Ok(graph.commit_order(&components)));
        }
        drop(graph);
        let parts = Part::cyclic(&links, &components);
        let mut by_size: Vec<usize> = (0..parts.len()).collect();
        by_size.sort_by_key(|part| (parts[*part].slots.len(), parts[*part].slots[0]));
        let mut orders = vec![vec![]; parts.len()];
        let mut flaws: Vec<Flaw> = vec![];
        for part in by_size {
            match self.part(&parts[part], meter)? {
                Err(flaw) => flaws.push(flaw),
                Ok(order) => orders[part] = order,
            }
            if flaws.len() == MAX_FLAWS {
                break;
            }
        }
        if let Some(flaw) = flaws.into_iter().min_by_key(|flaw| flaw.culprits.len()) {
            return Ok(Err(flaw));
        }
        if let Some(visibility) = self.model.visibility() {
            return self.check_visibility(&links, visibility, meter);
        }
        let mut order = Vec::with_capacity(self.versions.committed.len());
        let mut end = components.order.len();
        for (i, range) in components.cyclic.iter().enumerate().rev() {
            order.extend(components.order[range.end..end].iter().rev());
            order.extend(orders[i].iter().map(|it| parts[i].slots[*it as usize]));
            end = range.start;
        }
        order.extend(components.order[..end].iter().rev());
        order.retain(|slot| !links.is_helper(*slot));
        Ok(Ok(order))
    }

    fn part(&self, part: &Part, meter: &mut Meter<'_>) -> Result<CommitOrder, Exhausted> {
        match self.model.isolation() {
            Isolation::Prefix => self.check_layout(part, Layout::Prefix, Forbidden::Prefix, meter),
            Isolation::Snapshot => self.snapshot(part, meter),
            weak if weak < Isolation::Prefix => self.weak(part, weak, meter),
            _ => self.check_layout(part, Layout::Single, Forbidden::All, meter),
        }
    }

    fn check_layout(
        &self,
        part: &Part,
        layout: Layout,
        forbidden: Forbidden,
        meter: &mut Meter<'_>,
    ) -> Result<CommitOrder, Exhausted> {
        let graph = Graph::new(&part.links, layout, Dependencies::ALL);
        let components = graph.components(meter)?;
        if components.is_acyclic() {
            return Ok(Ok(graph.commit_order(&components)));
        }
        Ok(Err(self.flaw(&cycles::worst(part, forbidden, meter)?.unwrap_or_default())))
    }

    fn weak(&self, part: &Part, level: Isolation, meter: &mut Meter<'_>) -> Result<CommitOrder, Exhausted> {
        const CAUSES: Dependencies = Dependencies::of(&[
            Dependency::WriteRead,
            Dependency::WriteWrite,
            Dependency::Session,
            Dependency::RealTime,
        ]);
        let graph = Graph::new(&part.links, Layout::Single, CAUSES);
        let components = graph.components(meter)?;
        if !components.is_acyclic() {
            let cycle = cycles::worst(part, Forbidden::WithoutOverwriting, meter)?;
            return Ok(Err(self.flaw(&cycle.unwrap_or_default())));
        }
        let (history, versions, sessions) = (self.history, self.versions, self.model.keeps_sessions());
        let missed = match level {
            Isolation::ReadCommitted => None,
            Isolation::MonotonicAtomicView => weak::monotonic(history, versions, part, meter)?,
            Isolation::ReadAtomic => weak::read_atomic(history, versions, part, sessions, meter)?,
            _ => weak::causal(history, versions, part, sessions, meter)?,
        };
        Ok(match missed {
            Some(missed) => Err(self.flaw(&missed.into_cycle(self.versions))),
            None => Ok(graph.commit_order(&components)),
        })
    }

    fn snapshot(&self, part: &Part, meter: &mut Meter<'_>) -> Result<CommitOrder, Exhausted> {
        let (choices, pair) = match snapshot::commit_order(part, self.versions, meter)? {
            snapshot::Found::Order(order) => return Ok(Ok(order)),
            snapshot::Found::Conflict { choices, pair } => (choices, pair),
        };
        let mut with = |choices: &[Link]| {
            let mut part = part.clone();
            part.links.links.extend(choices);
            cycles::worst(&part, Forbidden::Snapshot, meter)
        };
        let Some(pair) = pair else { return Ok(Err(self.flaw(&with(&[])?.unwrap_or_default()))) };
        let either = (with(&[pair])?, with(&[Link { from: pair.to, to: pair.from, ..pair }])?);
        let explainer = Explainer::new(self.history, self.versions);
        Ok(Err(match either {
            (Some(one), Some(other)) => explainer.either_way(&one, &other),
            _ => explainer.any_order(&with(&choices)?.unwrap_or_default(), part.transactions()),
        }))
    }

    /// Checks the requirement that a level adds to its isolation, which must hold.
    fn check_visibility(
        &self,
        links: &Links,
        visibility: Visibility,
        meter: &mut Meter<'_>,
    ) -> Result<CommitOrder, Exhausted> {
        let (history, versions) = (self.history, self.versions);
        let transaction = |(row, number): (&u32, u32)| {
            let reads = versions.reads(history, number).map(|(access, cell, version)| Read {
                access: access as u32,
                key: versions.keys[cell],
                source: versions.writer(cell, version),
            });
            Transaction::new(history, *row, reads.collect())
        };
        let transactions: Vec<Transaction> =
            versions.committed.rows.iter().zip(0..).map(transaction).collect();
        let is_overwrite = |link: &&Link| link.kind == Dependency::WriteWrite;
        let known = links.links.iter().filter(is_overwrite).map(|link| (link.from, link.to));
        Ok(visibility::commit_order(&transactions, known, visibility, meter)?.map_err(|refutation| {
            let is_assumed = |link: &Link| versions.unread(versions.cell(link.key)).contains(&link.from);
            match refutation.cycle.iter().filter(is_overwrite).any(is_assumed) {
                true => {
                    Explainer::new(history, versions).any_order(&refutation.cycle, &refutation.transactions)
                }
                false => self.flaw(&refutation.cycle),
            }
        }))
    }

    fn flaw(&self, cycle: &[Link]) -> Flaw {
        Explainer::new(self.history, self.versions).cycle(cycle)
    }
}
