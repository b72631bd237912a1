//! Runs the search of [`visibility`] on registers, and explains its result.
use distlab_sim::Outcome;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::graph::{Dependency, Link};
use super::super::visibility::{self, Read, Refutation, Transaction, Visibility};
use super::super::{Exhausted, Meter, anomaly};
use super::CheckResult;
use super::reads_from::INITIAL;
use super::txns::Txns;
use crate::consistency::history::{Access, History};
use crate::consistency::{Edge, Flaw};

/// Checks transactions whose reads-from relation has no cycle. Ignores their sessions.
pub(super) fn check(
    history: &History,
    txns: &Txns,
    visibility: Visibility,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    let transaction = |txn: u32| {
        let reads = txns.reads_of(txn).iter().map(|read| Read {
            access: read.access,
            key: txns.key[read.key as usize],
            source: (read.version != INITIAL).then(|| txns.writes[read.version as usize].txn),
        });
        Transaction::new(history, txns.row[txn as usize], reads.collect())
    };
    let transactions: Vec<Transaction> = (0..txns.len() as u32).map(transaction).collect();
    let explainer = Explainer { history, transactions: &transactions };
    let flaw = match explainer.lost_update().filter(|_| visibility != Visibility::Monotonic) {
        Some(flaw) => flaw,
        None => match visibility::commit_order(&transactions, std::iter::empty(), visibility, meter)? {
            Ok(order) => {
                return Ok(CheckResult::Holds(order.iter().map(|txn| explainer.row(*txn)).collect()));
            }
            Err(refutation) => explainer.refuted(&refutation),
        },
    };
    Ok(CheckResult::Fails(Box::new(flaw), Some(vec![])))
}

struct Explainer<'a> {
    history: &'a History,
    transactions: &'a [Transaction],
}

impl Explainer<'_> {
    fn row(&self, txn: u32) -> u32 {
        self.transactions[txn as usize].row
    }

    fn name(&self, txn: u32) -> String {
        self.history.transaction_name(self.row(txn))
    }

    /// Finds two transactions that read the same version of a key and both write it. This needs no search.
    fn lost_update(&self) -> Option<Flaw> {
        let mut updaters: IndexMap<(u32, Option<u32>), u32, FxBuildHasher> = IndexMap::default();
        for (transaction, txn) in self.transactions.iter().zip(0..) {
            for read in transaction.reads.iter().filter(|read| transaction.writes.contains_key(&read.key)) {
                let other = *updaters.entry((read.key, read.source)).or_insert(txn);
                if other == txn {
                    continue;
                }
                let (one, two, version) = (self.name(other), self.name(txn), self.version(read));
                let reason = format!(
                    "lost update: {one} and {two} both read {version} and then write it, so the later write \
                     overwrites a value that its transaction has not seen."
                );
                let cycle = [(txn, other, Dependency::ReadWrite), (other, txn, Dependency::WriteWrite)]
                    .map(|(from, to, kind)| self.edge(&Link { from, to, kind, key: read.key }, read, false));
                return Some(self.flaw(reason, cycle.into(), [txn, other].into_iter().chain(read.source)));
            }
        }
        None
    }

    fn refuted(&self, Refutation { cycle, transactions, is_forced, read }: &Refutation) -> Flaw {
        let edges: Vec<Edge> = cycle.iter().map(|link| self.edge(link, read, *is_forced)).collect();
        let title = anomaly::common_name(cycle).map_or(String::new(), |name| format!("{name}: "));
        let clauses: Vec<&str> = edges.iter().map(|edge| edge.why.as_str()).collect();
        let others =
            if *is_forced { "" } else { " Every other order of the writes also has a forbidden cycle." };
        let reason = format!("{title}{}.{others}", clauses.join("; "));
        self.flaw(reason, edges, cycle.iter().map(|link| link.from).chain(transactions.iter().copied()))
    }

    /// Explains an edge of a cycle whose `rw` edge is that of `read`. Unless the order of writes `is_forced`, it
    /// is stated as an assumption.
    fn edge(&self, link: &Link, read: &Read, is_forced: bool) -> Edge {
        let (from, to, key) = (self.name(link.from), self.name(link.to), self.history.show(link.key));
        let why = match link.kind {
            Dependency::WriteRead => {
                let mut reads = self.transactions[link.to as usize].reads.iter();
                let seen = reads.find(|seen| (seen.key, seen.source) == (link.key, Some(link.from)));
                format!("{to} reads {}, which {from} wrote", seen.map_or(key, |seen| self.version(seen)))
            }
            Dependency::WriteWrite if is_forced => {
                format!("{from} wrote {key} before {to}, as the reverse is impossible")
            }
            Dependency::WriteWrite => format!("{from} is assumed to write {key} before {to}"),
            _ => {
                let is_certain = is_forced || read.source.is_none();
                let verb = if is_certain { "overwrites" } else { "is assumed to overwrite" };
                format!("{from} reads {}, which {to} {verb}", self.version(read))
            }
        };
        Edge { from: self.row(link.from), to: self.row(link.to), kind: link.kind.name().to_owned(), why }
    }

    /// Formats the version that a read returned.
    fn version(&self, read: &Read) -> String {
        let key = self.history.show(read.key);
        match (read.source, self.history.accesses.access[read.access as usize]) {
            (Some(_), Access::Read(value)) => format!("{key} = {}", self.history.show(value)),
            _ => format!("the initial value of {key}"),
        }
    }

    /// Builds a violation with all accesses of the `involved` transactions. It also depends on the reads that
    /// show the indeterminate ones among them to have committed.
    fn flaw(&self, reason: String, cycle: Vec<Edge>, involved: impl Iterator<Item = u32>) -> Flaw {
        let mut involved: IndexSet<u32, FxBuildHasher> = involved.collect();
        let mut unproven = involved.clone();
        unproven.retain(|txn| self.history.status[self.row(*txn) as usize] == Outcome::Info);
        for (transaction, reader) in self.transactions.iter().zip(0..) {
            for source in transaction.reads.iter().filter_map(|read| read.source) {
                involved.extend(unproven.swap_remove(&source).then_some(reader));
            }
        }
        let culprits: Vec<u32> = involved.iter().map(|txn| self.row(*txn)).collect();
        let accesses = culprits.iter().flat_map(|row| self.history.accesses.range(*row as usize));
        let mut accesses: Vec<u32> = accesses.map(|access| access as u32).collect();
        accesses.sort_unstable();
        Flaw { anomaly: "G-single".to_owned(), reason, culprits, cycle, accesses, ..Flaw::default() }
    }
}
