//! The coordinator's file operations: locating the input, creating the output directory, publishing output
//! files by renaming, and cleaning up.

use distlab_sim::SortedSet;

use super::*;
use crate::gfs::{Call, Found, Located, Lookup, NodeLocation, Purpose, Tag, Verb};
use crate::mapreduce::job::{Input, Output};

/// A sentinel value of `Tag::lane` that marks the coordinator's own chunk lookups. Its embedded GFS client
/// never uses this value.
pub const LOOKUP_LANE: u32 = u32::MAX;
/// Number of lookup rounds after which the job starts without the missing input locations.
const LOOKUP_ROUNDS: u32 = 3;

/// The purpose of a pending file operation. The first field is always the number of the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum FileOp {
    /// Creates the output directory.
    Folder(u32),
    /// Creates the directory for temporary files.
    Drafts(u32),
    /// Renames the output of a reduce task to its final path.
    Name(u32, u32),
    /// Checks whether the output of a reduce task was already renamed before a crash.
    Named(u32, u32),
    /// Lists the temporary files.
    List(u32),
    /// Deletes a temporary file.
    Delete(u32),
    /// Deletes the directory for temporary files.
    Close(u32),
    /// Lists the output files of a failed job. The flag is set if deleting the directory has already failed
    /// because it was not empty.
    Outputs(u32, bool),
    /// Deletes one output file of a failed job.
    Undo(u32),
    /// Deletes the output directory of a failed job.
    Vacate(u32),
}

impl Coordinator {
    fn call_files(&mut self, cx: &mut Cx<'_, Node>, asked: FileOp, verb: Verb) {
        use distlab_sim::Protocol as _;
        self.last += 1;
        let op = OpId(self.last);
        self.asked.insert(op.0, asked);
        let replies = with_client(&mut self.client, cx, |it, cx| it.on_call(cx, op, Call::Names(verb)));
        replies.into_iter().for_each(|(op, reply)| self.on_files_reply(cx, op, &reply));
    }

    /// Creates the state of a job, and starts it unless it must wait for another job.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Node>, Open { op, job, won, .. }: Open, resumed: bool) {
        let number = op.0 as u32;
        let mut job_state = JobState::new(&self.config, op, job, resumed, cx.now());
        job_state.restore_winners(&won);
        self.state.jobs.insert(number, job_state);
        self.resume(cx, number);
    }

    /// Runs the current phase of a job, for the first time or again after a crash.
    pub(super) fn resume(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        let after = job_state.job.after;
        let reason = if job_state.phase == Phase::Waits && after.is_some() { "order" } else { "interrupted" };
        let cx = &mut cx.serving([job_state.op], reason);
        match job_state.phase {
            Phase::Waits => match after.and_then(|it| self.state.over.get(&it)) {
                None if after.is_some_and(|it| self.state.jobs.contains_key(&it)) => {}
                Some(None) => self.fail(cx, number, Failure::Before),
                _ => self.prepare(cx, number),
            },
            Phase::Prepares => self.prepare(cx, number),
            Phase::Works => self.publish_all(cx, number),
            Phase::Cleans | Phase::Undoes => self.clean(cx, number),
        }
    }

    /// Publishes the output of all reduce tasks that have a winner but are not published yet.
    fn publish_all(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get(&number) else { return };
        let won = |it: &(u32, &Task)| it.1.winner.is_some() && !it.1.published;
        let open: Vec<u32> = (0..).zip(&job_state.reduces).filter(won).map(|it| it.0).collect();
        open.into_iter().for_each(|it| self.publish(cx, number, it));
    }

    /// Creates the output directory, and then looks up the input locations.
    fn prepare(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        job_state.phase = Phase::Prepares;
        let has_file = |task: &u32| match &job_state.job.input {
            Input::Splits(splits) => splits[*task as usize].path.is_some(),
            Input::Parts { .. } => true,
        };
        job_state.unplaced = ((0..job_state.job.maps()).filter(has_file).collect(), 0);
        match &job_state.job.output {
            Output::Files { folder, .. } => {
                let path = folder.clone();
                self.call_files(cx, FileOp::Folder(number), Verb::Mkdir { path });
            }
            Output::Bytes(_) => self.locate_input(cx, number),
        }
    }

    /// Creates the directory for temporary files.
    pub(super) fn make_drafts(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        job_state.has_folder = true;
        if let Some(path) = job_state.job.drafts() {
            self.call_files(cx, FileOp::Drafts(number), Verb::Mkdir { path });
        }
    }

    /// Looks up the unknown input locations. Starts the tasks if all are known, or if the lookup rounds are
    /// used up.
    pub(super) fn locate_input(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number).filter(|it| it.phase == Phase::Prepares)
        else {
            return;
        };
        if job_state.unplaced.0.is_empty() || job_state.unplaced.1 == LOOKUP_ROUNDS {
            return self.start_tasks(cx, number);
        }
        let gfs::Node::Client(client) = &self.client else { return };
        let files = client.config.clone();
        if job_state.unplaced.1 > 0 {
            self.master += 1; // try another master
        }
        job_state.unplaced.1 += 1;
        let Some(master) = files.masters.get(self.master % files.masters.len().max(1)) else { return };
        for task in &job_state.unplaced.0 {
            let split = job_state.job.split(*task);
            let Some(path) = split.path else { continue };
            let tag = Tag { lane: LOOKUP_LANE, seq: u64::from(number) << 32 | u64::from(*task) };
            let index = Some(split.offset / files.chunk_size.max(1));
            let lookup = Lookup { tag, path, index, purpose: Purpose::Read, failed: None, logged: 0 };
            cx.send_at_once(*master, Msg::Files(gfs::Msg::Lookup(Arc::new(lookup))));
        }
        cx.arm(Timer::Places(number), Span::exactly(self.config.beat));
    }

    /// Handles the location of one input split.
    pub(super) fn on_located(&mut self, cx: &mut Cx<'_, Node>, located: &Located) {
        let (number, task) = ((located.tag.seq >> 32) as u32, located.tag.seq as u32);
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        if !job_state.unplaced.0.remove(&task) {
            return;
        }
        if let Found::Chunk(chunk) = &located.found {
            let machine = |it: &NodeLocation| self.config.machine(it.node).map(|it| it as u32);
            let machines = chunk.members.iter().filter_map(machine).collect();
            job_state.set_input_locations(task, machines, &self.racks);
        }
        if job_state.unplaced.0.is_empty() && job_state.phase == Phase::Prepares {
            cx.disarm(Timer::Places(number));
            self.start_tasks(cx, number);
        }
    }

    /// Lets machines run the job's tasks, either at once or gradually over `Costs::startup`.
    fn start_tasks(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        const ALL: u32 = 1_000_000;
        let (now, startup) = (cx.now(), self.config.costs.startup);
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        job_state.phase = Phase::Works;
        cx.park(job_state.op);
        if startup > 0 {
            // The square root makes the ramp quadratic: after half of the time, a quarter of the machines
            // have joined.
            let mut after = || (u64::from(cx.choose(ALL)) * u64::from(ALL)).isqrt();
            let ready = |share: u64| now.saturating_add_unsigned(startup / u64::from(ALL) * share);
            job_state.ready = (0..self.config.count).map(|_| ready(after())).collect();
        }
        match job_state.job.reduces {
            0 => self.clean(cx, number),
            _ if job_state.resumed => self.publish_all(cx, number),
            _ => {}
        }
    }

    /// Renames the winner's temporary file to the final path. The rename is atomic, so readers never see
    /// partial output or that of another attempt.
    pub(super) fn publish(&mut self, cx: &mut Cx<'_, Node>, number: u32, reduce: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        let won = job_state.reduces[reduce as usize].winner.as_ref();
        let draft = won.and_then(|it| job_state.job.draft(reduce, it.id));
        match draft.zip(job_state.job.path(reduce)) {
            Some((path, to)) if !self.config.breaks(Mutant::FinalName) => {
                self.call_files(cx, FileOp::Name(number, reduce), Verb::Rename { path, to });
            }
            _ => self.on_published(cx, number, reduce),
        }
    }

    fn on_published(&mut self, cx: &mut Cx<'_, Node>, number: u32, reduce: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        if job_state.mark_published(reduce) {
            self.clean(cx, number);
        }
    }

    /// Re-executes a reduce task whose temporary file is missing, along with the map tasks whose output has
    /// been lost since.
    fn redo(&mut self, number: u32, reduce: u32) {
        let Saved { jobs, machines, .. } = &mut self.state;
        let Some(job_state) = jobs.get_mut(&number) else { return };
        job_state.reset_reduce(reduce);
        for (machine, seen) in machines.iter().enumerate() {
            if !seen.up || job_state.kept[machine].era != seen.era {
                job_state.discard_map_outputs(machine, &self.config, &self.racks);
            }
        }
    }

    /// Starts the cleanup that ends a job: deletes leftover temporary files and their directory.
    fn clean(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        job_state.phase = Phase::Cleans;
        match job_state.job.drafts() {
            Some(path) => self.call_files(cx, FileOp::List(number), Verb::List { path }),
            None => self.finish(cx, number),
        }
    }

    /// Deletes the directory for temporary files. This fails if a late attempt has created another file in
    /// it.
    fn delete_drafts_folder(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        if let Some(path) = self.state.jobs.get(&number).and_then(|it| it.job.drafts()) {
            self.call_files(cx, FileOp::Close(number), Verb::Delete { path });
        }
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.remove(&number) else { return };
        self.end_job(cx, number, job_state);
        self.start_dependents(cx, number);
    }

    /// Fails a job. Its output is deleted before the reply is sent, so that another job can then use the same
    /// directory.
    pub(super) fn fail(&mut self, cx: &mut Cx<'_, Node>, number: u32, reason: Failure) {
        let Some(job_state) = self.state.jobs.get_mut(&number).filter(|it| it.failed.is_none()) else {
            return;
        };
        job_state.mark_failed(reason);
        if !job_state.has_folder {
            return self.finish(cx, number);
        }
        if let Some(open) = cx.disk().open.get(&number).cloned() {
            cx.write(Write::Open(number, Some(Open { failed: Some(reason), ..open })));
        }
        self.clean(cx, number);
    }

    /// After a crash, cleans up a job that had already failed or that cannot be resumed.
    pub(super) fn clean_up_after_crash(
        &mut self,
        cx: &mut Cx<'_, Node>,
        Open { op, job, won, failed }: Open,
    ) {
        let number = op.0 as u32;
        let cx = &mut cx.serving([op], "interrupted");
        let mut job_state = JobState::new(&self.config, op, job, true, cx.now());
        job_state.restore_winners(&won);
        job_state.mark_failed(failed.unwrap_or(Failure::Forgotten));
        self.state.jobs.insert(number, job_state);
        self.clean(cx, number);
    }

    /// Starts to delete the output of a failed job, once its pending renames have completed.
    fn delete_output(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(job_state) = self.state.jobs.get_mut(&number) else { return };
        job_state.phase = Phase::Undoes;
        let names =
            |it: &FileOp| matches!(it, FileOp::Name(job, _) | FileOp::Named(job, _) if *job == number);
        if let Some(path) = job_state.job.folder().filter(|_| !self.asked.values().any(names)) {
            self.call_files(cx, FileOp::Outputs(number, false), Verb::List { path });
        }
    }

    /// Deletes the listed output files of a failed job, and then the directory unless it contains other
    /// files.
    fn delete_listed_outputs(
        &mut self,
        cx: &mut Cx<'_, Node>,
        (number, again): (u32, bool),
        names: &[Arc<str>],
    ) {
        let Some(job_state) = self.state.jobs.get(&number) else { return };
        let Some(folder) = job_state.job.folder() else { return };
        let written =
            (0..job_state.job.reduces).filter(|it| !names.is_empty() && job_state.may_have_written(*it));
        let paths: SortedSet<Arc<str>> = written.filter_map(|it| job_state.job.path(it)).collect();
        let found = names.iter().map(|it| Arc::from(format!("{folder}/{it}")));
        let found: Vec<Arc<str>> = found.filter(|it| paths.contains(it)).collect();
        match (found.is_empty(), again) {
            (true, true) => self.finish(cx, number),
            (true, false) => self.call_files(cx, FileOp::Vacate(number), Verb::Delete { path: folder }),
            _ => found
                .into_iter()
                .for_each(|path| self.call_files(cx, FileOp::Undo(number), Verb::Delete { path })),
        }
    }

    /// Handles a response during the deletion of a failed job's output.
    fn on_deletion_reply(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asked: FileOp,
        refused: Option<Reason>,
        reply: &gfs::Reply,
    ) {
        match asked {
            FileOp::Outputs(job, again) => {
                let names = if let gfs::Reply::Names(names) = reply { &names[..] } else { &[] };
                self.delete_listed_outputs(cx, (job, again), names);
            }
            FileOp::Undo(job) if !self.asked.values().any(|it| *it == asked) => self.delete_output(cx, job),
            FileOp::Vacate(job) if refused == Some(Reason::NotEmpty) => {
                if let Some(path) = self.state.jobs.get(&job).and_then(|it| it.job.folder()) {
                    self.call_files(cx, FileOp::Outputs(job, true), Verb::List { path });
                }
            }
            FileOp::Vacate(job) => self.finish(cx, job),
            _ => {}
        }
    }

    /// Handles the response to a rename for a job that has failed meanwhile.
    fn on_late_rename(&mut self, cx: &mut Cx<'_, Node>, job: u32, reduce: u32, refused: Option<Reason>) {
        let Some(job_state) = self.state.jobs.get_mut(&job) else { return };
        if refused == Some(Reason::Exists) {
            job_state.reduces[reduce as usize].winner = None; // the existing file is not this job's
        }
        if job_state.phase == Phase::Undoes {
            self.delete_output(cx, job);
        }
    }

    /// Starts the jobs that waited for this one.
    fn start_dependents(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let waits = |it: &(&u32, &JobState)| it.1.phase == Phase::Waits && it.1.job.after == Some(number);
        let next: Vec<u32> = self.state.jobs.iter().filter(waits).map(|it| *it.0).collect();
        next.into_iter().for_each(|it| self.resume(cx, it));
    }

    /// Handles a reply of the embedded GFS client.
    pub(super) fn on_files_reply(&mut self, cx: &mut Cx<'_, Node>, op: OpId, reply: &gfs::Reply) {
        let Some(asked) = self.asked.remove(&op.0) else { return };
        let refused = match reply {
            gfs::Reply::Refused { reason } | gfs::Reply::Unsure { reason } => Some(*reason),
            _ => None,
        };
        let resumed = |job: &u32| self.state.jobs.get(job).is_some_and(|it| it.resumed);
        let fails = |job: &u32| self.state.jobs.get(job).is_some_and(|it| it.failed.is_some());
        match (asked, refused) {
            (FileOp::Name(job, reduce) | FileOp::Named(job, reduce), _) if fails(&job) => {
                self.on_late_rename(cx, job, reduce, refused);
            }
            (FileOp::Folder(job), Some(Reason::Exists)) if resumed(&job) => self.make_drafts(cx, job),
            (FileOp::Folder(job), None) => self.make_drafts(cx, job),
            (FileOp::Drafts(job), None | Some(Reason::Exists)) => self.locate_input(cx, job),
            (FileOp::Folder(job) | FileOp::Drafts(job), Some(reason)) => {
                self.fail(cx, job, Failure::Files(reason));
            }
            (FileOp::Name(job, reduce), None) => self.on_published(cx, job, reduce),
            (FileOp::Name(job, _), Some(_)) if resumed(&job) => {
                let folder = self.state.jobs.get(&job).and_then(|it| it.job.folder());
                if let (FileOp::Name(_, reduce), Some(path)) = (asked, folder) {
                    self.call_files(cx, FileOp::Named(job, reduce), Verb::List { path });
                }
            }
            (FileOp::Named(job, reduce), _) => {
                let path = self.state.jobs.get(&job).and_then(|it| it.job.path(reduce));
                let is_output =
                    |name: &Arc<str>| path.as_ref().is_some_and(|it| it.rsplit('/').next() == Some(&**name));
                match reply {
                    gfs::Reply::Names(names) if names.iter().any(is_output) => {
                        self.on_published(cx, job, reduce)
                    }
                    _ => self.redo(job, reduce),
                }
            }
            // Another writer has created a file at the output path.
            (FileOp::Name(job, reduce), Some(Reason::Exists)) => {
                if let Some(job_state) = self.state.jobs.get_mut(&job) {
                    job_state.reduces[reduce as usize].winner = None;
                    cx.write(Write::Won(job, reduce, None));
                }
                self.fail(cx, job, Failure::Files(Reason::Exists));
            }
            (FileOp::Name(job, reduce), Some(_)) => self.redo(job, reduce),
            (FileOp::List(job), _) => {
                let drafts = if let gfs::Reply::Names(names) = reply { &names[..] } else { &[] };
                let Some(folder) = self.state.jobs.get(&job).and_then(|it| it.job.drafts()) else { return };
                for name in drafts {
                    let path = format!("{folder}/{name}").into();
                    self.call_files(cx, FileOp::Delete(job), Verb::Delete { path });
                }
                if drafts.is_empty() {
                    self.delete_drafts_folder(cx, job);
                }
            }
            (FileOp::Delete(job), _) => {
                if !self.asked.values().any(|it| *it == FileOp::Delete(job)) {
                    self.delete_drafts_folder(cx, job);
                }
            }
            (FileOp::Close(job), Some(Reason::NotEmpty)) => self.clean(cx, job),
            (FileOp::Close(job), _) if fails(&job) => self.delete_output(cx, job),
            (FileOp::Close(job), _) => self.finish(cx, job),
            (FileOp::Outputs(..) | FileOp::Undo(_) | FileOp::Vacate(_), _) => {
                self.on_deletion_reply(cx, asked, refused, reply);
            }
        }
    }
}
