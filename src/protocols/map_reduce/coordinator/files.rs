//! What the coordinator has the file system do: where the input is, a folder for the output, names for what is in it.

use distlab_sim::SortedSet;

use super::*;
use crate::gfs::{Call, Found, Located, Lookup, Place, Purpose, Tag, Verb};
use crate::map_reduce::job::{Input, Output};

/// The lane of its own questions where chunks are: its client has others.
pub const OWN: u32 = u32::MAX;
/// So often it asks where the input is, and then begins without knowing.
const ASKED: u32 = 3;

/// What the coordinator has asked the file system for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Asked {
    /// A folder for the output of a job.
    Folder(u32),
    /// A folder in it for what is not done.
    Drafts(u32),
    /// The name of the output of a reduce task.
    Name(u32, u32),
    /// Whether the output of a reduce task has its name: it may have got it before a crash.
    Named(u32, u32),
    /// Which drafts there are.
    List(u32),
    /// That a draft is deleted.
    Delete(u32),
    /// That their folder is.
    Close(u32),
    /// Which outputs a job has written that comes to nothing; and whether its folder could not be deleted with others in it.
    Outputs(u32, bool),
    /// That one of these is deleted.
    Undo(u32),
    /// That its folder is.
    Vacate(u32),
}

impl Coordinator {
    fn ask(&mut self, cx: &mut Cx<'_, Node>, asked: Asked, verb: Verb) {
        use distlab_sim::Protocol as _;
        self.last += 1;
        let op = OpId(self.last);
        self.asked.insert(op.0, asked);
        let answers = with_client(&mut self.client, cx, |it, cx| it.on_call(cx, op, Call::Names(verb)));
        answers.into_iter().for_each(|(op, reply)| self.on_answer(cx, op, &reply));
    }

    /// A job begins, if the one before it has ended.
    pub(super) fn begin(&mut self, cx: &mut Cx<'_, Node>, Open { op, job, won, .. }: Open, resumed: bool) {
        let number = op.0 as u32;
        let mut course = Course::new(&self.config, op, job, resumed, cx.now());
        course.recall(&won);
        self.state.jobs.insert(number, course);
        self.resume(cx, number);
    }

    /// Does what is next for a job, or does that again after a crash.
    pub(super) fn resume(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        let after = course.job.after;
        match course.phase {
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

    /// Gives names to all outputs that are there and have none.
    fn publish_all(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get(&number) else { return };
        let won = |it: &(u32, &Task)| it.1.winner.is_some() && !it.1.published;
        let open: Vec<u32> = (0..).zip(&course.reduces).filter(won).map(|it| it.0).collect();
        open.into_iter().for_each(|it| self.publish(cx, number, it));
    }

    /// Has a folder made for the output, and asks where the input is.
    fn prepare(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        course.phase = Phase::Prepares;
        let has_file = |task: &u32| match &course.job.input {
            Input::Splits(splits) => splits[*task as usize].path.is_some(),
            Input::Parts { .. } => true,
        };
        course.unplaced = ((0..course.job.maps()).filter(has_file).collect(), 0);
        match &course.job.output {
            Output::Files { folder, .. } => {
                let path = folder.clone();
                self.ask(cx, Asked::Folder(number), Verb::Mkdir { path });
            }
            Output::Bytes(_) => self.ask_places(cx, number),
        }
    }

    /// Has a folder made for drafts.
    pub(super) fn make_drafts(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        course.has_folder = true;
        if let Some(path) = course.job.drafts() {
            self.ask(cx, Asked::Drafts(number), Verb::Mkdir { path });
        }
    }

    /// Asks where the input is of map tasks of which it does not know, or begins without.
    pub(super) fn ask_places(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number).filter(|it| it.phase == Phase::Prepares) else {
            return;
        };
        if course.unplaced.0.is_empty() || course.unplaced.1 == ASKED {
            return self.work(cx, number);
        }
        let gfs::Node::Client(client) = &self.client else { return };
        let files = client.config.clone();
        if course.unplaced.1 > 0 {
            self.master += 1; // perhaps another one answers
        }
        course.unplaced.1 += 1;
        let Some(master) = files.masters.get(self.master % files.masters.len().max(1)) else { return };
        for task in &course.unplaced.0 {
            let split = course.job.split(*task);
            let Some(path) = split.path else { continue };
            let tag = Tag { lane: OWN, seq: u64::from(number) << 32 | u64::from(*task) };
            let index = Some(split.offset / files.chunk_size.max(1));
            let lookup = Lookup { tag, path, index, purpose: Purpose::Read, failed: None, logged: 0 };
            cx.send_at_once(*master, Msg::Files(gfs::Msg::Lookup(Arc::new(lookup))));
        }
        cx.arm(Timer::Places(number), Span::exactly(self.config.beat));
    }

    /// The master has said where some input is.
    pub(super) fn on_located(&mut self, cx: &mut Cx<'_, Node>, located: &Located) {
        let (number, task) = ((located.tag.seq >> 32) as u32, located.tag.seq as u32);
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        if !course.unplaced.0.remove(&task) {
            return;
        }
        if let Found::Chunk(chunk) = &located.found {
            let machine = |it: &Place| self.config.machine(it.node).map(|it| it as u32);
            let machines = chunk.members.iter().filter_map(machine).collect();
            course.place(task, machines, &self.racks);
        }
        if course.unplaced.0.is_empty() && course.phase == Phase::Prepares {
            cx.disarm(Timer::Places(number));
            self.work(cx, number);
        }
    }

    /// Machines may do its tasks from now on: all at once, or ever more of them.
    fn work(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        const ALL: u32 = 1_000_000;
        let (now, startup) = (cx.now(), self.config.costs.startup);
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        course.phase = Phase::Works;
        if startup > 0 {
            // After half of the time a quarter of them has begun.
            let mut after = || (u64::from(cx.choose(ALL)) * u64::from(ALL)).isqrt();
            let ready = |share: u64| now.saturating_add_unsigned(startup / u64::from(ALL) * share);
            course.ready = (0..self.config.count).map(|_| ready(after())).collect();
        }
        match course.job.reduces {
            0 => self.clean(cx, number),
            _ if course.resumed => self.publish_all(cx, number),
            _ => {}
        }
    }

    /// Gives the output of a reduce task its name: nobody sees it before it is whole, and no other attempt gets there.
    pub(super) fn publish(&mut self, cx: &mut Cx<'_, Node>, number: u32, reduce: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        let won = course.reduces[reduce as usize].winner.as_ref();
        let draft = won.and_then(|it| course.job.draft(reduce, it.id));
        match draft.zip(course.job.path(reduce)) {
            Some((path, to)) if !self.config.breaks(Mutant::FinalName) => {
                self.ask(cx, Asked::Name(number, reduce), Verb::Rename { path, to });
            }
            _ => self.is_published(cx, number, reduce),
        }
    }

    fn is_published(&mut self, cx: &mut Cx<'_, Node>, number: u32, reduce: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        if course.is_published(reduce) {
            self.clean(cx, number);
        }
    }

    /// The draft of a reduce task is gone: it is to be done again, and needs what lost machines had made.
    fn redo(&mut self, number: u32, reduce: u32) {
        let Saved { jobs, machines, .. } = &mut self.state;
        let Some(course) = jobs.get_mut(&number) else { return };
        course.is_gone(reduce);
        for (machine, seen) in machines.iter().enumerate() {
            if !seen.up || course.kept[machine].era != seen.era {
                course.undo(machine, &self.config, &self.racks);
            }
        }
    }

    /// Deletes drafts that nobody needs, and their folder, and then the job is over.
    fn clean(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        course.phase = Phase::Cleans;
        match course.job.drafts() {
            Some(path) => self.ask(cx, Asked::List(number), Verb::List { path }),
            None => self.finish(cx, number),
        }
    }

    /// Deletes the folder of the drafts, if nobody has made another one.
    fn close(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        if let Some(path) = self.state.jobs.get(&number).and_then(|it| it.job.drafts()) {
            self.ask(cx, Asked::Close(number), Verb::Delete { path });
        }
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.remove(&number) else { return };
        self.note_end(cx, number, course.failed.is_none().then(|| course.job.clone()));
        let summary = Arc::new(course.summary());
        let reply = match course.failed {
            None => Reply::Finished(summary),
            Some(reason @ Failure::Forgotten) => Reply::Failed { reason, summary: None },
            Some(reason) => Reply::Failed { reason, summary: Some(summary) },
        };
        cx.reply(course.op, reply);
        self.is_over(cx, number);
    }

    /// A job comes to nothing. What it has written is deleted before anybody hears so: another one may have its place then.
    pub(super) fn fail(&mut self, cx: &mut Cx<'_, Node>, number: u32, reason: Failure) {
        let Some(course) = self.state.jobs.get_mut(&number).filter(|it| it.failed.is_none()) else { return };
        course.give_up(reason);
        if !course.has_folder {
            return self.finish(cx, number);
        }
        if let Some(open) = cx.disk().open.get(&number).cloned() {
            cx.write(Write::Open(number, Some(Open { failed: Some(reason), ..open })));
        }
        self.clean(cx, number);
    }

    /// A job comes to nothing because of a crash, or was about to when that happened.
    pub(super) fn undo_again(&mut self, cx: &mut Cx<'_, Node>, Open { op, job, won, failed }: Open) {
        let number = op.0 as u32;
        let mut course = Course::new(&self.config, op, job, true, cx.now());
        course.recall(&won);
        course.give_up(failed.unwrap_or(Failure::Forgotten));
        self.state.jobs.insert(number, course);
        self.clean(cx, number);
    }

    /// Deletes the output of a job that comes to nothing, once it has got all names that were asked for.
    fn undo(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let Some(course) = self.state.jobs.get_mut(&number) else { return };
        course.phase = Phase::Undoes;
        let names = |it: &Asked| matches!(it, Asked::Name(job, _) | Asked::Named(job, _) if *job == number);
        if let Some(path) = course.job.folder().filter(|_| !self.asked.values().any(names)) {
            self.ask(cx, Asked::Outputs(number, false), Verb::List { path });
        }
    }

    /// Deletes outputs of such a job, and then their folder, unless others have left something there.
    fn undo_outputs(&mut self, cx: &mut Cx<'_, Node>, (number, again): (u32, bool), names: &[Arc<str>]) {
        let Some(course) = self.state.jobs.get(&number) else { return };
        let Some(folder) = course.job.folder() else { return };
        let written = (0..course.job.reduces).filter(|it| !names.is_empty() && course.may_have_written(*it));
        let paths: SortedSet<Arc<str>> = written.filter_map(|it| course.job.path(it)).collect();
        let found = names.iter().map(|it| Arc::from(format!("{folder}/{it}")));
        let found: Vec<Arc<str>> = found.filter(|it| paths.contains(it)).collect();
        match (found.is_empty(), again) {
            (true, true) => self.finish(cx, number),
            (true, false) => self.ask(cx, Asked::Vacate(number), Verb::Delete { path: folder }),
            _ => found.into_iter().for_each(|path| self.ask(cx, Asked::Undo(number), Verb::Delete { path })),
        }
    }

    /// Some of the output of such a job is gone, or was found.
    fn on_undone(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asked: Asked,
        refused: Option<Reason>,
        reply: &gfs::Reply,
    ) {
        match asked {
            Asked::Outputs(job, again) => {
                let names = if let gfs::Reply::Names(names) = reply { &names[..] } else { &[] };
                self.undo_outputs(cx, (job, again), names);
            }
            Asked::Undo(job) if !self.asked.values().any(|it| *it == asked) => self.undo(cx, job),
            Asked::Vacate(job) if refused == Some(Reason::NotEmpty) => {
                if let Some(path) = self.state.jobs.get(&job).and_then(|it| it.job.folder()) {
                    self.ask(cx, Asked::Outputs(job, true), Verb::List { path });
                }
            }
            Asked::Vacate(job) => self.finish(cx, job),
            _ => {}
        }
    }

    /// A name was given to an output of a job, or not, that comes to nothing.
    fn on_late_name(&mut self, cx: &mut Cx<'_, Node>, job: u32, reduce: u32, refused: Option<Reason>) {
        let Some(course) = self.state.jobs.get_mut(&job) else { return };
        if refused == Some(Reason::Exists) {
            course.reduces[reduce as usize].winner = None; // it is somebody else's
        }
        if course.phase == Phase::Undoes {
            self.undo(cx, job);
        }
    }

    /// Writes down that a job has ended: after a crash it must not begin again.
    fn note_end(&mut self, cx: &mut Cx<'_, Node>, number: u32, job: Option<Submitted>) {
        self.state.over.insert(number, job);
        cx.write(Write::Open(number, None));
        if self.config.checkpoint.is_some() {
            cx.write(Write::Save(Some(Arc::new(self.state.clone()))));
        }
    }

    /// Jobs that have waited for this one may begin.
    fn is_over(&mut self, cx: &mut Cx<'_, Node>, number: u32) {
        let waits = |it: &(&u32, &Course)| it.1.phase == Phase::Waits && it.1.job.after == Some(number);
        let next: Vec<u32> = self.state.jobs.iter().filter(waits).map(|it| *it.0).collect();
        next.into_iter().for_each(|it| self.resume(cx, it));
    }

    /// The file system has answered.
    pub(super) fn on_answer(&mut self, cx: &mut Cx<'_, Node>, op: OpId, reply: &gfs::Reply) {
        let Some(asked) = self.asked.remove(&op.0) else { return };
        let refused = match reply {
            gfs::Reply::Refused { reason } | gfs::Reply::Unsure { reason } => Some(*reason),
            _ => None,
        };
        let resumed = |job: &u32| self.state.jobs.get(job).is_some_and(|it| it.resumed);
        let fails = |job: &u32| self.state.jobs.get(job).is_some_and(|it| it.failed.is_some());
        match (asked, refused) {
            (Asked::Name(job, reduce) | Asked::Named(job, reduce), _) if fails(&job) => {
                self.on_late_name(cx, job, reduce, refused);
            }
            (Asked::Folder(job), Some(Reason::Exists)) if resumed(&job) => self.make_drafts(cx, job),
            (Asked::Folder(job), None) => self.make_drafts(cx, job),
            (Asked::Drafts(job), None | Some(Reason::Exists)) => self.ask_places(cx, job),
            (Asked::Folder(job) | Asked::Drafts(job), Some(reason)) => {
                self.fail(cx, job, Failure::Files(reason));
            }
            (Asked::Name(job, reduce), None) => self.is_published(cx, job, reduce),
            (Asked::Name(job, _), Some(_)) if resumed(&job) => {
                let folder = self.state.jobs.get(&job).and_then(|it| it.job.folder());
                if let (Asked::Name(_, reduce), Some(path)) = (asked, folder) {
                    self.ask(cx, Asked::Named(job, reduce), Verb::List { path });
                }
            }
            (Asked::Named(job, reduce), _) => {
                let path = self.state.jobs.get(&job).and_then(|it| it.job.path(reduce));
                let is =
                    |name: &Arc<str>| path.as_ref().is_some_and(|it| it.rsplit('/').next() == Some(&**name));
                match reply {
                    gfs::Reply::Names(names) if names.iter().any(is) => self.is_published(cx, job, reduce),
                    _ => self.redo(job, reduce),
                }
            }
            // Somebody else has taken it.
            (Asked::Name(job, reduce), Some(Reason::Exists)) => {
                if let Some(course) = self.state.jobs.get_mut(&job) {
                    course.reduces[reduce as usize].winner = None;
                    cx.write(Write::Won(job, reduce, None));
                }
                self.fail(cx, job, Failure::Files(Reason::Exists));
            }
            (Asked::Name(job, reduce), Some(_)) => self.redo(job, reduce),
            (Asked::List(job), _) => {
                let drafts = if let gfs::Reply::Names(names) = reply { &names[..] } else { &[] };
                let Some(folder) = self.state.jobs.get(&job).and_then(|it| it.job.drafts()) else { return };
                for name in drafts {
                    let path = format!("{folder}/{name}").into();
                    self.ask(cx, Asked::Delete(job), Verb::Delete { path });
                }
                if drafts.is_empty() {
                    self.close(cx, job);
                }
            }
            (Asked::Delete(job), _) => {
                if !self.asked.values().any(|it| *it == Asked::Delete(job)) {
                    self.close(cx, job);
                }
            }
            (Asked::Close(job), Some(Reason::NotEmpty)) => self.clean(cx, job),
            (Asked::Close(job), _) if fails(&job) => self.undo(cx, job),
            (Asked::Close(job), _) => self.finish(cx, job),
            (Asked::Outputs(..) | Asked::Undo(_) | Asked::Vacate(_), _) => {
                self.on_undone(cx, asked, refused, reply);
            }
        }
    }
}
