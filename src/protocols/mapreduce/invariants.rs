//! The invariants of MapReduce, checked after every step.
//!
//! | invariant | the paper |
//! |---|---|
//! | OneWinner | 3.3: the master ignores a completion message for a completed map task; 4.9: counters eliminate duplicate executions |
//! | EveryPartitionOnce | 3.1: a reduce worker reads all intermediate data for its partition |
//! | NothingLost | 3.3: completed map tasks are executed again if their machine fails, since their output is inaccessible |
//! | OutputAtomic | 3.3: the final file system state contains just the data produced by one execution of a reduce task |
//!
//! The invariants of GFS are also checked, on the embedded GFS nodes.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, Ghost, NodeId, NodeView, SortedMap, SortedSet, Step, StepKind, View, broken};

use super::hashed::StoredOutputs;
use super::job::MapOutputId;
use super::message::{AttemptId, Write};
use super::{Coordinator, JobState, Machine, Node, Stage};
use crate::gfs;

/// Checks the invariants, and stores the history that they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    files: gfs::Monitor,
    /// Unused, but part of the saved format.
    whole: SortedSet<Arc<str>>,
    /// The finished jobs whose output has been checked.
    over: SortedSet<u32>,
    /// For each job and reduce task, the attempt whose output was published.
    #[serde(default)]
    named: SortedMap<u32, SortedMap<u32, AttemptId>>,
    /// A cache of the checked map outputs, by job. Without it, all map tasks are checked again.
    #[serde(skip)]
    checked: Ghost<SortedMap<u32, Checked>>,
}

/// A cache of the map outputs of a job that have been checked, so that a step need not check every map task
/// again.
#[derive(Clone, Debug, Default)]
struct Checked {
    /// For each machine: whether it was up, its era (fencing token), and the number of map outputs that it
    /// stored.
    machines: Vec<(bool, u32, usize)>,
    /// The map tasks that have finished at least once.
    finished: SortedSet<u32>,
    /// Whether some reduce task was still unfinished, and so needed the map outputs.
    needs_pieces: bool,
}

impl Checked {
    /// Updates the cache from the state of a job. Returns `false` if the only changes are tasks that finished
    /// for the first time, each on a machine that is up and with the attempt that is recorded as the winner.
    /// Otherwise returns `true`, and all map tasks must be checked again.
    fn update(&mut self, coordinator: &Coordinator, job_state: &JobState) -> bool {
        let mut recheck = self.machines.is_empty();
        self.machines.resize(job_state.kept.len(), (false, 0, 0));
        let machines = coordinator.state.machines.iter().zip(&job_state.kept).zip(&mut self.machines);
        for (machine, ((seen, kept), before)) in (0..).zip(machines) {
            let now = (seen.up, seen.era, kept.maps().len());
            if now == *before {
                continue;
            }
            let has_grown = (before.0, before.1) == (true, seen.era) && seen.up && before.2 < now.2;
            recheck |= !has_grown;
            for made in kept.after(if has_grown { before.2 as u32 } else { 0 }) {
                recheck |= !self.finished.insert(made.task) || !has_won(job_state, machine, made);
            }
            *before = now;
        }
        recheck
    }
}

/// Returns `true` if a map output that a machine keeps is that of its task's winning attempt.
fn has_won(job_state: &JobState, machine: u32, made: &MapOutputId) -> bool {
    let won = job_state.maps[made.task as usize].winner.as_ref();
    won.is_some_and(|it| (it.machine, it.number) == (machine, made.attempt))
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = &[
        "OneWinner",
        "EveryPartitionOnce",
        "NothingLost",
        "OutputAtomic",
        "OnePrimary",
        "SameOrder",
        "AcknowledgedEverywhere",
        "OffsetsOnce",
        "VersionsGrow",
        "StaleNotServed",
        "LoggedBeforeAnswered",
        "SnapshotUnchanged",
    ];

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        self.check_files(view, step, report);
        if step.kind != StepKind::Handler {
            self.checked.clear();
        }
        match (view.get)(step.node).and_then(|it| it.state) {
            Some(Node::Coordinator(coordinator)) => self.check_tasks(view, coordinator, report),
            Some(Node::Machine(machine)) => check_pieces(step.node, machine, report),
            Some(Node::Files(gfs::Node::Master(master))) if master.leads => {
                master.changed.iter().for_each(|path| check_output(view, master, path, report));
            }
            _ => {}
        }
    }
}

impl Monitor {
    /// Checks the invariants of GFS, with each machine represented by its chunkserver.
    fn check_files(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let get = |id| {
            let NodeView { state, disk, incarnation, reading } = (view.get)(id)?;
            let state = state.and_then(|it| match it {
                Node::Files(node) => Some(node),
                Node::Machine(machine) => Some(&machine.server),
                Node::Coordinator(_) => None,
            });
            Some(NodeView { state, disk: &disk.files, incarnation, reading })
        };
        let writes = |visit: &mut dyn FnMut(&_)| {
            (step.writes)(&mut |write| {
                if let Write::Files(write) = write {
                    visit(write);
                }
            });
        };
        let view = View { len: view.len, now: view.now, get: &get };
        let step = Step { node: step.node, kind: step.kind, writes: &writes };
        distlab_sim::Monitor::check(&mut self.files, &view, &step, report);
    }

    fn check_tasks(&mut self, view: &View<'_, Node>, coordinator: &Coordinator, report: &mut Vec<Broken>) {
        for (number, job_state) in &coordinator.state.jobs {
            let checked = self.checked.entry(*number).or_default();
            let needs_pieces = job_state.reduces.iter().any(|it| it.winner.is_none());
            let recheck = checked.update(coordinator, job_state)
                | (std::mem::replace(&mut checked.needs_pieces, needs_pieces) != needs_pieces);
            let several = recheck.then(|| several_map_winners(job_state)).flatten();
            let several = several.or_else(|| self.several_reduce_winners(*number, job_state));
            report.extend(several.map(|it| broken("OneWinner", format!("{it} of job {number}"))));
            if !recheck || !needs_pieces {
                continue;
            }
            let lost = |machine: u32| !coordinator.state.machines[machine as usize].up;
            let winners =
                (0_u32..).zip(&job_state.maps).filter_map(|(task, it)| Some((task, it.winner.as_ref()?)));
            for (task, won) in winners {
                if lost(won.machine) {
                    let node = coordinator.config.node(won.machine as usize);
                    let detail = format!(
                        "map task {task} of job {number} counts as done, but its output is on {node:?}, which is lost"
                    );
                    report.push(broken("NothingLost", detail));
                }
            }
        }
        for (number, job) in &coordinator.state.over {
            let Some(job) = job.as_ref().filter(|_| self.over.insert(*number)) else { continue };
            self.checked.remove(number);
            let Some(master) = master(view) else { continue };
            let missing = (0..job.reduces).filter_map(|it| job.path(it));
            if let Some(path) = missing.into_iter().find(|it| master.names.file(it).is_none()) {
                report.push(broken(
                    "NothingLost",
                    format!("job {number} has finished, but its output file {path} is missing"),
                ));
            }
        }
    }

    /// Describes a reduce task whose winner is not the attempt whose output was published.
    fn several_reduce_winners(&mut self, number: u32, job_state: &JobState) -> Option<String> {
        let named = self.named.entry(number).or_default();
        let mut known = named.iter().peekable();
        let mut new = Vec::new();
        for (task, it) in (0..).zip(&job_state.reduces) {
            let first = known.next_if(|it| *it.0 == task).map(|it| *it.1);
            let Some(won) = it.winner.as_ref().filter(|_| it.published) else { continue };
            if first.is_none() {
                new.push((task, won.id));
            } else if first != Some(won.id) {
                return Some(format!(
                    "attempt {} has won, but another attempt's output was published for reduce task {task}",
                    won.number
                ));
            }
        }
        named.extend(new);
        None
    }
}

/// Checks that a file is complete if it has just been renamed to an output path of a job.
fn check_output(view: &View<'_, Node>, master: &gfs::Master, path: &Arc<str>, report: &mut Vec<Broken>) {
    let Some(reduce) = path.rsplit_once("/part-").and_then(|it| it.1.parse::<u32>().ok()) else { return };
    let Some(file) = master.names.file(path) else { return };
    let mut jobs = view.nodes().flat_map(|(_, node)| node.disk.open.values()).map(|it| &it.job);
    let Some(job) = jobs.find(|it| reduce < it.reduces && it.path(reduce).as_ref() == Some(path)) else {
        return;
    };
    let held: Option<Vec<Content>> = file.chunks.iter().map(|handle| on_disk(view, *handle)).collect();
    let Some(held) = held else { return }; // all replicas of some chunk are lost
    let all = held.iter().fold(Content::default(), |all, it| all.then(it));
    // If a map output was lost or duplicated, the file lists its inputs instead of the data.
    // `EveryPartitionOnce` covers that case.
    let written = all.to_vec();
    let lists_pieces = written.starts_with(b"made of ") && written.ends_with(b"\n");
    if all != job.content(reduce, None) && !lists_pieces {
        let detail = format!("{path} was published incomplete, with {} bytes", all.len());
        report.push(broken("OutputAtomic", detail));
    }
}

/// Describes a map task whose winner is not the attempt whose output is kept.
fn several_map_winners(job_state: &JobState) -> Option<String> {
    let lost = |(machine, kept): (u32, &Arc<StoredOutputs>)| {
        kept.maps().iter().find(|it| !has_won(job_state, machine, it)).copied()
    };
    let MapOutputId { task, attempt } = (0..).zip(&job_state.kept).find_map(lost)?;
    Some(format!("the output of attempt {attempt} is kept, but another attempt has won map task {task}"))
}

/// Checks that each reduce task that has finished its shuffle has fetched exactly one output of every map
/// task.
fn check_pieces(id: NodeId, machine: &Machine, report: &mut Vec<Broken>) {
    for running in machine.running.values() {
        let Stage::Spill(Some(had)) = &running.stage else { continue };
        let mut counts = SortedMap::<u32, u32>::new();
        had.iter().for_each(|MapOutputId { task, .. }| *counts.entry(*task).or_default() += 1);
        let task = running.attempt.task;
        if let Some(map) = (0..running.maps()).find(|it| counts.get(it) != Some(&1)) {
            let count = counts.get(&map).copied().unwrap_or(0);
            let detail = format!("reduce task {task} on {id:?} has {count} pieces of map task {map}");
            report.push(broken("EveryPartitionOnce", detail));
        }
    }
}

/// Returns the GFS master of the latest epoch, if it is up.
fn master<'a>(view: &View<'a, Node>) -> Option<&'a gfs::Master> {
    let masters = view.nodes().filter_map(|(_, node)| match node.state {
        Some(Node::Files(gfs::Node::Master(master))) if master.leads => {
            Some((node.disk.files.epoch_of_log(), master))
        }
        _ => None,
    });
    masters.max_by_key(|it| it.0).map(|it| it.1)
}

/// Returns the bytes of a chunk from a replica with the highest version.
fn on_disk(view: &View<'_, Node>, handle: gfs::Handle) -> Option<Content> {
    let all = view.nodes().filter_map(|(_, node)| node.disk.files.replicas.get(&handle));
    all.max_by_key(|it| it.version).map(|it| it.data.clone())
}
