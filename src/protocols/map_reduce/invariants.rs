//! What must hold after every step.
//!
//! | invariant | the paper |
//! |---|---|
//! | OneWinner | 3.3: the master ignores a completion message for a completed map task; 4.9: counters eliminate duplicate executions |
//! | EveryPartitionOnce | 3.1: a reduce worker reads all intermediate data for its partition |
//! | NothingLost | 3.3: completed map tasks are executed again if their machine fails, since their output is inaccessible |
//! | OutputAtomic | 3.3: the final file system state contains just the data produced by one execution of a reduce task |
//!
//! Those of the file system are checked as well, on what its parts of these nodes do.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::job::Made;
use super::known::Submitted;
use super::message::{AttemptId, Write};
use super::{Coordinator, Course, Machine, Node, Stage};
use crate::gfs;
use crate::machines::content::Content;
use crate::sim::{self, Broken, NodeId, NodeView, SortedMap, SortedSet, Step, View};

/// What the invariants remember.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    files: gfs::Monitor,
    /// Files of outputs that were found to be whole.
    whole: SortedSet<Arc<str>>,
    /// Jobs whose end was looked at.
    over: SortedSet<u32>,
    /// By job and reduce task the attempt whose output has its name.
    #[serde(default)]
    named: SortedMap<u32, SortedMap<u32, AttemptId>>,
}

impl sim::Monitor<Node> for Monitor {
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
        match (view.get)(step.node).and_then(|it| it.state) {
            Some(Node::Coordinator(coordinator)) => self.check_tasks(view, coordinator, report),
            Some(Node::Machine(machine)) => check_pieces(step.node, machine, report),
            Some(Node::Files(gfs::Node::Master(master))) if master.leads => {
                let mut changed = false;
                (step.writes)(&mut |_| changed = true);
                if changed {
                    self.check_outputs(view, master, report);
                }
            }
            _ => {}
        }
    }
}

impl Monitor {
    /// The invariants of the file system: of a machine it sees the chunkserver.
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
        sim::Monitor::check(&mut self.files, &view, &step, report);
    }

    fn check_tasks(&mut self, view: &View<'_, Node>, coordinator: &Coordinator, report: &mut Vec<Broken>) {
        for (number, course) in &coordinator.state.jobs {
            let several = self.several_winners(*number, course);
            report.extend(several.map(|it| broken("OneWinner", format!("{it} of job {number}"))));
            if course.reduces.iter().all(|it| it.winner.is_some()) {
                continue; // nobody needs the pieces any more
            }
            let lost = |machine: u32| !coordinator.state.machines[machine as usize].up;
            let winners =
                (0_u32..).zip(&course.maps).filter_map(|(task, it)| Some((task, it.winner.as_ref()?)));
            for (task, won) in winners {
                if lost(won.machine) {
                    let node = coordinator.config.node(won.machine as usize).0;
                    let detail = format!(
                        "map task {task} of job {number} is done, and node {node} is lost that has its pieces"
                    );
                    report.push(broken("NothingLost", detail));
                }
            }
        }
        for (number, job) in &coordinator.state.over {
            let Some(job) = job.as_ref().filter(|_| self.over.insert(*number)) else { continue };
            let Some(master) = master(view) else { continue };
            let missing = (0..job.reduces).filter_map(|it| job.path(it));
            if let Some(path) = missing.into_iter().find(|it| master.names.file(it).is_none()) {
                report.push(broken("NothingLost", format!("job {number} is over, and {path} is not there")));
            }
        }
    }

    /// A task of which another attempt counts than the one whose pieces are kept, or whose output has its name.
    fn several_winners(&mut self, number: u32, course: &Course) -> Option<String> {
        for (machine, kept) in (0..).zip(&course.kept) {
            for Made { task, attempt } in kept.maps() {
                let won = course.maps[*task as usize].winner.as_ref();
                if won.is_none_or(|it| (it.machine, it.number) != (machine, *attempt)) {
                    return Some(format!("attempt {attempt} counts beside another one of map task {task}"));
                }
            }
        }
        let named = self.named.entry(number).or_default();
        for (task, it) in (0..).zip(&course.reduces).filter(|it| it.1.published) {
            let Some(won) = &it.winner else { continue };
            if *named.entry(task).or_insert(won.id) != won.id {
                return Some(format!(
                    "attempt {} counts beside the output of reduce task {task}",
                    won.number
                ));
            }
        }
        None
    }

    /// Files that have the name of an output are whole.
    fn check_outputs(&mut self, view: &View<'_, Node>, master: &gfs::Master, report: &mut Vec<Broken>) {
        let coordinators = view.nodes().filter_map(|(_, node)| match node.state {
            Some(Node::Coordinator(coordinator)) => Some(coordinator),
            _ => None,
        });
        let jobs: Vec<Submitted> =
            coordinators.flat_map(|it| it.state.jobs.values()).map(|it| it.job.clone()).collect();
        self.whole.retain(|it| master.names.file(it).is_some()); // another job may write it anew
        for job in jobs {
            for (reduce, path) in (0..job.reduces).filter_map(|it| Some((it, job.path(it)?))) {
                let Some(file) = master.names.file(&path).filter(|_| !self.whole.contains(&path)) else {
                    continue;
                };
                let held: Option<Vec<Content>> =
                    file.chunks.iter().map(|handle| on_disk(view, *handle)).collect();
                let Some(held) = held else { continue }; // its disks are lost
                let all = held.iter().fold(Content::default(), |all, it| all.then(it));
                // What has lost or doubled a piece says so, and is another matter.
                let written = all.to_vec();
                let says_so = written.starts_with(b"made of ") && written.ends_with(b"\n");
                if all != job.content(reduce, None) && !says_so {
                    let detail = format!("{path} has its name, and {} bytes", all.len());
                    report.push(broken("OutputAtomic", detail));
                }
                self.whole.insert(path);
            }
        }
    }
}

/// A reduce task that sorts has had one piece of every map task.
fn check_pieces(id: NodeId, machine: &Machine, report: &mut Vec<Broken>) {
    for running in machine.running.values() {
        let Stage::Spill(Some(had)) = &running.stage else { continue };
        let mut counts = SortedMap::<u32, u32>::new();
        had.iter().for_each(|Made { task, .. }| *counts.entry(*task).or_default() += 1);
        let task = running.attempt.task;
        if let Some(map) = (0..running.maps()).find(|it| counts.get(it) != Some(&1)) {
            let count = counts.get(&map).copied().unwrap_or(0);
            let detail = format!("reduce task {task} at node {} has {count} pieces of map task {map}", id.0);
            report.push(broken("EveryPartitionOnce", detail));
        }
    }
}

/// The master of the file system, if it is up.
fn master<'a>(view: &View<'a, Node>) -> Option<&'a gfs::Master> {
    let masters = view.nodes().filter_map(|(_, node)| match node.state {
        Some(Node::Files(gfs::Node::Master(master))) if master.leads => {
            Some((node.disk.files.epoch_of_log(), master))
        }
        _ => None,
    });
    masters.max_by_key(|it| it.0).map(|it| it.1)
}

/// The bytes of a chunk, from a disk that has its latest version.
fn on_disk(view: &View<'_, Node>, handle: gfs::Handle) -> Option<Content> {
    let all = view.nodes().filter_map(|(_, node)| node.disk.files.replicas.get(&handle));
    all.max_by_key(|it| it.version).map(|it| it.data.clone())
}

fn broken(invariant: &'static str, detail: String) -> Broken {
    Broken { invariant: invariant.into(), detail }
}
