//! Explains cycles of events as anomalies of transactions.
use std::cmp::Reverse;

use super::events::{Events, Shape};
use super::graph::{CHAIN, Edge, Graph, Links, Reason, Step};
use super::reads_from::INITIAL;
use super::search::Outcome;
use crate::consistency::history::{Access, History};
use crate::consistency::{self as consistency, Flaw};

/// One edge of a cycle of transactions, with its explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Clause {
    from: u32,
    to: u32,
    kind: &'static str,
    key: Option<u32>,
    version: u32,
    /// Whether this is a `ww` edge that was inferred from a read.
    is_inferred: bool,
    why: String,
}

struct Explainer<'a> {
    history: &'a History,
    events: &'a Events<'a>,
    graph: Graph<'a>,
    /// The transactions that the proof involves. `accesses` has the accesses that it involves.
    txns: Vec<u32>,
    accesses: Vec<u32>,
    visited: Vec<bool>,
    /// The rows whose incoming session edges the proof depends on, or `None` if some step could not be
    /// traced.
    after: Option<Vec<u32>>,
}

/// Builds the violation for a cycle. Also returns the rows whose incoming session edges it depends on, if
/// they are known.
pub(super) fn explain_cycle(
    history: &History,
    events: &Events<'_>,
    edges: &[Edge],
    cycle: &[Step],
) -> (Flaw, Option<Vec<u32>>) {
    let links = Links::new(events.len(), edges);
    let graph = Graph { chain: &events.chain, edges, links: &links };
    let visited = vec![false; edges.len()];
    let after = Some(vec![]);
    let mut explainer = Explainer { history, events, graph, txns: vec![], accesses: vec![], visited, after };
    let cycle = &explainer.with_reads(cycle);
    let (steps, overwrite) = explainer.as_overwrite(cycle);
    let mut clauses = explainer.clauses(&steps);
    clauses.extend(overwrite);
    explainer.txns.extend(clauses.iter().map(|it| it.from));
    explainer.add_evidence(&steps);
    explainer.add_evidence(cycle);
    let after = explainer.after.take();
    (explainer.flaw(&clauses), after)
}

impl Explainer<'_> {
    fn txn(&self, event: u32) -> Option<u32> {
        self.events.txn(event)
    }

    fn name(&self, txn: u32) -> String {
        self.history.transaction_name(self.events.txns.row[txn as usize])
    }

    /// Replaces each step along a chain by its `wr` edge, if the chains consist of reads-from edges.
    fn with_reads(&self, steps: &[Step]) -> Vec<Step> {
        let read = |step: &Step| {
            let edges = self.graph.links.of(step.from).iter();
            let mut reads =
                edges.filter(|it| it.0 == step.to && self.graph.edges[it.1 as usize].why == Reason::Wr);
            reads.next().filter(|_| step.edge == CHAIN && self.events.txns.are_readers).map(|it| it.1)
        };
        steps.iter().map(|step| Step { edge: read(step).unwrap_or(step.edge), ..*step }).collect()
    }

    /// Simplifies a cycle with exactly one `ww` edge that was inferred from a read. It is restated as a
    /// visibility path plus an `rw` edge: the reader sees a transaction that overwrites the version it read.
    fn as_overwrite(&self, cycle: &[Step]) -> (Vec<Step>, Option<Clause>) {
        let hidden =
            |step: &&Step| step.edge != CHAIN && self.graph.edges[step.edge as usize].why == Reason::Hidden;
        let mut all = cycle.iter().filter(hidden);
        let (Some(step), None) = (all.next(), all.next()) else { return (cycle.to_vec(), None) };
        let edge = self.graph.edges[step.edge as usize];
        let (seen, reader) = edge.because;
        let Some(path) = self.visibility(seen, reader, step.edge) else { return (cycle.to_vec(), None) };
        let (Some(from), Some(to)) = (self.txn(reader), self.txn(seen)) else {
            return (cycle.to_vec(), None);
        };
        // A path from a transaction to itself is a cycle already.
        (path, (from != to).then(|| self.overwrites(from, to, edge.about)))
    }

    /// Returns a path from `seen` to `reader`: the direct `wr` edge if there is one, otherwise a path over
    /// edges numbered below `limit`.
    fn visibility(&self, seen: u32, reader: u32, limit: u32) -> Option<Vec<Step>> {
        let reads = |it: &&(u32, u32)| it.0 == reader && self.graph.edges[it.1 as usize].why == Reason::Wr;
        match self.graph.links.of(seen).iter().find(reads) {
            Some((_, edge)) => Some(vec![Step { from: seen, to: reader, edge: *edge }]),
            None => self.graph.path(seen, reader, limit).map(|path| self.with_reads(&path)),
        }
    }

    fn overwrites(&self, from: u32, to: u32, version: u32) -> Clause {
        let key = self.overwritten_key(from, to, version);
        let what = key.map_or(String::new(), |key| self.show(key, version));
        let why = format!("{} reads {what}, which {} overwrites", self.name(from), self.name(to));
        Clause { from, to, kind: "rw", key, version, is_inferred: false, why }
    }

    fn show(&self, key: u32, version: u32) -> String {
        let txns = self.events.txns;
        let name = self.history.show(txns.key[key as usize]);
        if version == INITIAL {
            return format!("the initial value of {name}");
        }
        match self.history.accesses.access[txns.writes[version as usize].access as usize] {
            Access::Write(value) => format!("{name} = {}", self.history.show(value)),
            _ => name,
        }
    }

    fn overwritten_key(&self, reader: u32, writer: u32, version: u32) -> Option<u32> {
        let txns = self.events.txns;
        if version != INITIAL {
            return Some(txns.writes[version as usize].key);
        }
        // Use the last such read, because monotonic atomic view constrains only the reads after the writer
        // was seen.
        let mut initial = txns.reads_of(reader).iter().rev().filter(|it| it.version == INITIAL);
        initial.find(|it| txns.write_to(writer, it.key).is_some()).map(|it| it.key)
    }

    fn clauses(&self, steps: &[Step]) -> Vec<Clause> {
        let start = steps.iter().position(|it| it.edge != CHAIN && self.txn(it.from).is_some()).unwrap_or(0);
        // Only a cycle may be rotated, not a path.
        let is_cycle = steps.first().map(|it| it.from) == steps.last().map(|it| it.to);
        let start = if is_cycle { start } else { 0 };
        let (mut clauses, mut left): (Vec<Clause>, Option<u32>) = (vec![], None);
        for step in steps[start..].iter().chain(&steps[..start]) {
            let Some(from) = self.txn(step.from).or(left) else { continue };
            let Some(to) = self.txn(step.to) else {
                left = Some(from);
                continue;
            };
            if from == to {
                continue;
            }
            let clause = match (left.take(), step.edge) {
                (Some(from), _) => self.plain(from, to, "real-time"),
                (None, CHAIN) => self.plain(from, to, "session"),
                (None, edge) => self.clause(from, to, &self.graph.edges[edge as usize]),
            };
            match clauses.last_mut() {
                Some(last) if last.kind == "session" && clause.kind == "session" => {
                    *last = self.plain(last.from, to, "session");
                }
                _ => clauses.push(clause),
            }
        }
        clauses
    }

    fn plain(&self, from: u32, to: u32, kind: &'static str) -> Clause {
        let (one, other) = (self.name(from), self.name(to));
        let why = match kind {
            "session" => format!("{one} comes before {other} in its session"),
            _ => format!("{one} had ended before {other} began"),
        };
        Clause { from, to, kind, key: None, version: INITIAL, is_inferred: false, why }
    }

    fn clause(&self, from: u32, to: u32, edge: &Edge) -> Clause {
        let (one, other) = (self.name(from), self.name(to));
        let version = edge.about;
        match edge.why {
            Reason::Rw => self.overwrites(from, to, version),
            Reason::RealTime => self.plain(from, to, "real-time"),
            Reason::Wr => {
                let key = self.events.txns.writes[version as usize].key;
                let why = format!("{other} reads {}, which {one} wrote", self.show(key, version));
                Clause { from, to, kind: "wr", key: Some(key), version, is_inferred: false, why }
            }
            Reason::Hidden | Reason::Ordered | Reason::Decided | Reason::Learned => {
                let key = matches!(edge.why, Reason::Hidden | Reason::Ordered)
                    .then(|| self.events.txns.writes[version as usize].key);
                let name =
                    key.map_or(String::new(), |key| self.history.show(self.events.txns.key[key as usize]));
                let reader = (edge.why == Reason::Hidden).then(|| self.txn(edge.because.1)).flatten();
                let why = match reader {
                    Some(reader) => format!(
                        "{} sees {one} but reads {name} from {other}, so {one} wrote {name} before {other}",
                        self.name(reader)
                    ),
                    None => format!("{one} wrote {name} before {other}, as the reverse is impossible"),
                };
                Clause { from, to, kind: "ww", key, version, is_inferred: reader.is_some(), why }
            }
        }
    }

    /// Records all transactions and accesses that `steps` depend on, including the premises of inferred
    /// edges.
    fn add_evidence(&mut self, steps: &[Step]) {
        let mut open: Vec<Step> = steps.to_vec();
        while let Some(step) = open.pop() {
            if step.edge == CHAIN {
                let (from, to) = (self.txn(step.from), self.txn(step.to));
                let row = to.filter(|_| from != to).map(|to| self.events.txns.row[to as usize]);
                self.after.iter_mut().for_each(|after| after.extend(row));
                continue;
            }
            if std::mem::replace(&mut self.visited[step.edge as usize], true) {
                continue;
            }
            let edge = self.graph.edges[step.edge as usize];
            let ends = [edge.from, edge.to, edge.because.0, edge.because.1];
            self.txns.extend(ends.iter().filter_map(|event| self.events.txn(*event)));
            self.add_accesses(&edge);
            if edge.because != (edge.from, edge.to) {
                let (seen, reader) = edge.because;
                match self.visibility(seen, reader, step.edge) {
                    Some(path) => open.extend(path),
                    None => self.after = None,
                }
            }
        }
    }

    fn add_accesses(&mut self, edge: &Edge) {
        let txns = self.events.txns;
        let (Some(from), Some(to)) = (self.txn(edge.from), self.txn(edge.to)) else { return };
        let reader = match edge.why {
            Reason::Wr => Some(to),
            Reason::Rw => Some(from),
            Reason::Hidden => self.txn(edge.because.1),
            _ => None,
        };
        let key = match edge.why {
            Reason::Rw => self.overwritten_key(from, to, edge.about),
            Reason::Wr | Reason::Hidden | Reason::Ordered => Some(txns.writes[edge.about as usize].key),
            _ => None,
        };
        let Some(key) = key else { return };
        if let Some(reader) = reader {
            let same = txns.reads_of(reader).iter().filter(|it| it.version == edge.about && it.key == key);
            self.accesses.extend(same.map(|it| it.access));
        }
        let writers = [Some(from), Some(to), self.txn(edge.because.0)];
        let writes = writers.into_iter().flatten().filter_map(|it| txns.write_to(it, key));
        let version = Some(edge.about).filter(|it| *it != INITIAL && edge.why != Reason::Ordered);
        if let Some(version) = version {
            self.txns.push(txns.writes[version as usize].txn);
        }
        self.accesses.extend(writes.chain(version).map(|it| txns.writes[it as usize].access));
    }

    fn flaw(self, clauses: &[Clause]) -> Flaw {
        let row = |txn: u32| self.events.txns.row[txn as usize];
        let mut culprits = vec![];
        let mut known = vec![false; self.events.txns.len()];
        for txn in &self.txns {
            if !std::mem::replace(&mut known[*txn as usize], true) {
                culprits.push(row(*txn));
            }
        }
        let mut accesses = self.accesses.clone();
        accesses.sort_unstable();
        accesses.dedup();
        let explanations: Vec<&str> = clauses.iter().map(|it| it.why.as_str()).collect();
        let title = self.title(clauses).map_or(String::new(), |it| format!("{it}: "));
        let cycle = clauses.iter().map(|it| consistency::Edge {
            from: row(it.from),
            to: row(it.to),
            kind: it.kind.to_owned(),
            why: it.why.clone(),
        });
        Flaw {
            anomaly: adya_name(clauses),
            reason: format!("{title}{}.", explanations.join("; ")),
            culprits,
            cycle: cycle.collect(),
            accesses,
            ..Flaw::default()
        }
    }

    /// Returns the common name of the cycle, such as "write skew", if it has one.
    fn title(&self, clauses: &[Clause]) -> Option<&'static str> {
        let kinds: Vec<&str> = clauses.iter().map(|it| it.kind).collect();
        let rw: Vec<&Clause> = clauses.iter().filter(|it| it.kind == "rw").collect();
        let reads = |txn: u32, it: &Clause| {
            let mut reads = self.events.txns.reads_of(txn).iter();
            reads.any(|read| Some(read.key) == it.key && read.version == it.version)
        };
        let writes =
            |txn: u32, it: &Clause| it.key.is_some_and(|key| self.events.txns.write_to(txn, key).is_some());
        if let ([one, ..], [_, _]) = (&rw[..], clauses)
            && reads(one.to, one)
            && writes(one.from, one)
        {
            return Some("lost update");
        }
        match (&rw[..], &kinds[..]) {
            ([_, _], ["rw", "rw"]) => Some("write skew"),
            ([_], ["rw", "wr"] | ["wr", "rw"]) if clauses[0].key == clauses[1].key => {
                Some("non-repeatable read")
            }
            ([_], ["rw", "wr"] | ["wr", "rw"]) => Some("fractured read"),
            ([_, _], ["rw", "wr", "rw", "wr"] | ["wr", "rw", "wr", "rw"]) => Some("long fork"),
            ([_], _) if kinds.iter().all(|it| matches!(*it, "rw" | "wr" | "session")) => {
                Some("causality violation")
            }
            _ => None,
        }
    }
}

/// Returns Adya's name for a cycle.
fn adya_name(clauses: &[Clause]) -> String {
    let count = |kind: &str| clauses.iter().filter(|it| it.kind == kind).count();
    let neighbours = clauses.iter().zip(clauses.iter().cycle().skip(1));
    let adjacent = neighbours.filter(|(one, other)| one.kind == "rw" && other.kind == "rw").count();
    // A `ww` edge inferred from a read counts as an `rw` edge, because the opposite order would create one.
    let inferred = usize::from(clauses.iter().any(|it| it.is_inferred));
    let name = match (count("rw") + inferred, count("wr")) {
        (0, 0) => "G0",
        (0, _) => "G1c",
        (1, _) => "G-single",
        _ if adjacent == 0 => "G-nonadjacent",
        _ => "G2-item",
    };
    let suffix = match (count("real-time"), count("session")) {
        (0, 0) => "",
        (0, _) => "-session",
        _ => "-realtime",
    };
    format!("{name}{suffix}")
}

/// Builds the violation for a history that was refuted by the search rather than by a single cycle.
pub(super) fn refuted(
    history: &History,
    events: &Events<'_>,
    model: consistency::Model,
    outcome: &Outcome,
) -> Flaw {
    let mut culprits: Vec<u32> = outcome.core.iter().map(|txn| events.txns.row[*txn as usize]).collect();
    let some: Vec<String> = culprits.iter().take(8).map(|row| history.transaction_name(*row)).collect();
    // The violation is complete when the last of them commits.
    culprits.sort_by_key(|row| Reverse(history.completed[*row as usize].wrapping_add(1)));
    let more = if culprits.len() > some.len() { ", ..." } else { "" };
    let reason = format!(
        "No order of the writes of {}{more} explains the reads: every order leads to a cycle that \
         {model} forbids.",
        some.join(", "),
    );
    // Snapshots allow cycles with two adjacent anti-dependencies.
    let anomaly = if matches!(events.shape, Shape::Whole) { "G2-item" } else { "G-nonadjacent" };
    Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() }
}
