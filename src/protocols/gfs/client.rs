//! A client: finds out where chunks are, and then talks to those who have them.
//!
//! ```text
//!  read:   [find] --Lookup--> Located [on_located] --Read--> Data [on_data] --> the next chunk, or the answer
//!  write:  [find] --Lookup--> Located [on_located] --Push--> Pushed, from all [on_pushed] --Commit--> Done [on_done]
//!  append: likewise; Full [on_full]: the same with the next chunk
//! ```
//! What it was told of a chunk it believes for a while, and does without the first two messages. If something fails or nobody
//! answers for long, it tells the master so, and begins anew [fail].
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Reading, SortedMap, Span, Status};

use super::Node;
use super::config::{Config, Push};
use super::message::{
    Answer, Ask, Call, Chunk, Commit, Data, DataId, Ended, Found, Located, Lookup, Msg, Place, Purpose,
    Pushing, Read, Reply, Tag, Timer, Told, Whole,
};
use super::names::{Handle, Reason, Verb};

/// How often it asks for what nobody has before it gives up.
const PATIENCE: u32 = 20;
/// After so many failures in a row it takes its time.
const HASTY: u32 = 3;
/// Of how many chunks it knows where they are.
const MOST_KNOWN: usize = 4_096;

/// A client. All but `config` and `rack` is volatile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Where it is.
    #[serde(default)]
    pub rack: u32,
    /// Whom it takes for the master: its place among those who can be.
    #[serde(default)]
    master: usize,
    #[serde(default)]
    lanes: Vec<Lane>,
    /// Lanes on which nothing is under way.
    #[serde(default)]
    idle: Vec<u32>,
    /// Where chunks of files are, and until when it believes that.
    #[serde(default)]
    known: SortedMap<(Arc<str>, u64), (Arc<Chunk>, Reading)>,
    /// Whose turn it is to be asked first, of those who are as close.
    #[serde(default)]
    turn: usize,
    /// The longest log that an answer rested on.
    #[serde(default)]
    pub logged: u64,
    /// The last change of a chunk that it was told has happened.
    #[serde(default)]
    pub landed: Option<Landed>,
}

/// A change of a chunk that has happened.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Landed {
    /// With which request.
    pub tag: Tag,
    /// The chunk.
    pub handle: Handle,
    /// Where in it.
    pub at: u64,
    /// What.
    pub content: Content,
    /// Whether it is a record.
    pub appended: bool,
}

/// One request after the other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lane {
    /// The name of its latest request.
    seq: u64,
    job: Option<Box<Job>>,
}

/// An operation under way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Job {
    op: OpId,
    call: Call,
    stage: Stage,
    /// How many bytes are read or written.
    done: u64,
    /// What was read, and from whom.
    got: Content,
    from: Vec<(Handle, u32, NodeId)>,
    /// How many bytes are missing in a chunk: zeros, if there is another one behind it.
    missing: u64,
    /// The number of the chunk it is at; none: the last.
    index: Option<u64>,
    /// The chunk it is at.
    chunk: Option<Arc<Chunk>>,
    /// How many chunks the file had when the master was last asked.
    count: Option<u64>,
    /// The version with which it has come to nothing.
    failed: Option<u32>,
    tries: u32,
    denied: u32,
    /// Whether some of it may have happened.
    unsure: bool,
}

/// What an operation waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Stage {
    /// The master's answer.
    Master,
    /// That time passes.
    Time,
    /// That these have its data.
    Data(Vec<NodeId>),
    /// The primary's answer.
    Primary,
    /// Bytes; these could be asked, too.
    Bytes(Vec<NodeId>),
}

impl Client {
    /// A client before its first start.
    pub fn new(config: Arc<Config>, rack: u32) -> Self {
        let (lanes, idle, known) = (Vec::new(), Vec::new(), SortedMap::new());
        Self { config, rack, master: 0, lanes, idle, known, turn: 0, logged: 0, landed: None }
    }

    pub(super) fn on_start(&mut self, cx: &Cx<'_, Node>) {
        self.turn = cx.id.index();
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        let refuse = |cx: &mut Cx<'_, Node>, reason| cx.reply_at_once(op, Reply::Refused { reason });
        match &call {
            Call::Append { data, .. } if data.len() > self.config.record_limit => {
                return refuse(cx, Reason::TooLarge);
            }
            call if !call.is_for_client() => return refuse(cx, Reason::Missing),
            _ => {}
        }
        let lane = self.idle.pop().unwrap_or_else(|| {
            // A client that comes up again has forgotten its lanes: its names go on above the old ones.
            self.lanes.push(Lane { seq: u64::from(cx.boots()) << 32, job: None });
            (self.lanes.len() - 1) as u32
        });
        let job = Job {
            op,
            call,
            stage: Stage::Master,
            done: 0,
            got: Content::default(),
            from: Vec::new(),
            missing: 0,
            index: None,
            chunk: None,
            count: None,
            failed: None,
            tries: 0,
            denied: 0,
            unsure: false,
        };
        self.lanes[lane as usize].job = Some(Box::new(job));
        self.go_on(cx, lane);
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Located(located) => self.on_located(cx, &located),
            Msg::Told(told) => self.on_told(cx, &told),
            Msg::Pushed(tag) => self.on_pushed(cx, from, tag),
            Msg::Done { tag, ended } => self.on_done(cx, tag, ended),
            Msg::Full(tag) => self.on_full(cx, tag),
            Msg::Data(data) => self.on_data(cx, from, &data),
            Msg::Moved { master, .. } => self.on_moved(cx, master),
            _ => cx.note("message for a server", 0),
        }
    }

    /// It has asked a shadow: what it asked, it asks the master.
    fn on_moved(&mut self, cx: &mut Cx<'_, Node>, master: NodeId) {
        let place = self.config.masters.iter().position(|it| *it == master);
        let Some(place) = place.filter(|it| *it != self.master) else { return };
        self.master = place;
        for lane in 0..self.lanes.len() as u32 {
            if self.job(lane).is_some_and(|it| it.stage == Stage::Master) {
                self.ask_master(cx, lane);
            }
        }
    }

    /// Nobody has answered for long.
    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        let Timer::Retry(lane) = timer else { return };
        let Some(job) = self.job(lane) else { return };
        match &mut job.stage {
            Stage::Master => {
                self.master = (self.master + 1) % self.config.masters.len().max(1); // perhaps another one is it by now
                self.ask_master(cx, lane);
            }
            Stage::Time => self.go_on(cx, lane),
            Stage::Data(_) => self.fail(cx, lane),
            Stage::Primary => {
                job.unsure = true;
                self.fail(cx, lane);
            }
            Stage::Bytes(_) => self.ask_next(cx, lane),
        }
    }

    pub(super) fn status(&self) -> Status {
        let outstanding = (self.lanes.len() - self.idle.len()) as i64;
        vec![("role", "client".into()), ("outstanding", outstanding.into())]
    }

    fn job(&mut self, lane: u32) -> Option<&mut Job> {
        self.lanes.get_mut(lane as usize)?.job.as_deref_mut()
    }

    /// The operation whose latest request this is.
    fn asked(&mut self, tag: Tag) -> Option<&mut Job> {
        let lane = self.lanes.get_mut(tag.lane as usize).filter(|it| it.seq == tag.seq)?;
        lane.job.as_deref_mut()
    }

    /// Names a further request.
    fn tag(&mut self, lane: u32) -> Tag {
        let slot = &mut self.lanes[lane as usize];
        slot.seq += 1;
        Tag { lane, seq: slot.seq }
    }

    /// Does what comes next for an operation.
    fn go_on(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let chunk_size = self.config.chunk_size;
        let Some(job) = self.job(lane) else { return };
        match &job.call {
            Call::Read { offset, length, .. } => {
                let next = job.chunk.as_ref().filter(|_| job.missing > 0).map(|it| it.index + 1);
                if next.is_none() && job.done >= *length && (*length > 0 || job.chunk.is_some()) {
                    return self.finish_reading(cx, lane);
                }
                job.index = next.or(Some((offset + job.done) / chunk_size));
            }
            Call::Write { offset, data, .. } => {
                if job.done >= data.len() {
                    let written = data.len();
                    return self.finish(cx, lane, Reply::Written(written));
                }
                job.index = Some((offset + job.done) / chunk_size);
            }
            _ => {}
        }
        match self.remembered(cx, lane) {
            Some(chunk) => self.at_chunk(cx, lane, chunk),
            None => {
                self.tag(lane);
                self.ask_master(cx, lane);
            }
        }
    }

    /// What it knows of the chunk that comes next.
    fn remembered(&mut self, cx: &Cx<'_, Node>, lane: u32) -> Option<Arc<Chunk>> {
        let job = self.job(lane)?;
        let (path, writes, appends) = match &job.call {
            Call::Read { path, .. } => (path.clone(), false, false),
            Call::Write { path, .. } => (path.clone(), true, false),
            Call::Append { path, .. } => (path.clone(), true, true),
            _ => return None,
        };
        let (failed, index) = (job.failed, job.index);
        let range = (path.clone(), index.unwrap_or(0))..=(path, index.unwrap_or(u64::MAX));
        let (chunk, until) = self.known.range(range).next_back()?.1;
        let serves = failed.is_none() && cx.now() < *until && (!writes || chunk.primary.is_some());
        let is_last = chunk.index + 1 == chunk.count;
        (serves && (!appends || is_last)).then(|| chunk.clone())
    }

    /// Asks the master what an operation needs to know, perhaps again.
    fn ask_master(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let Some(master) = self.config.masters.get(self.master).copied() else { return };
        let tag = Tag { lane, seq: self.lanes[lane as usize].seq };
        let (retry, logged) = (Span::exactly(self.config.retry), self.logged);
        let Some(job) = self.job(lane) else { return };
        job.stage = Stage::Master;
        let (path, purpose) = match &job.call {
            Call::Names(verb) => {
                cx.send(master, Msg::Ask(Arc::new(Ask { tag, verb: verb.clone() })));
                return cx.arm(Timer::Retry(lane), retry);
            }
            Call::Stat { path } | Call::Read { path, .. } => (path.clone(), Purpose::Read),
            Call::Write { path, .. } => (path.clone(), Purpose::Write),
            Call::Append { path, .. } => (path.clone(), Purpose::Append),
            _ => return,
        };
        let lookup = Lookup { tag, path, index: job.index, purpose, failed: job.failed, logged };
        cx.send(master, Msg::Lookup(Arc::new(lookup)));
        cx.arm(Timer::Retry(lane), retry);
    }

    /// The master has answered about names.
    fn on_told(&mut self, cx: &mut Cx<'_, Node>, told: &Told) {
        let Some(job) = self.asked(told.tag) else { return };
        let call = job.call.clone();
        self.logged = self.logged.max(told.logged);
        let reply = match &told.answer {
            Answer::Done => Reply::Done,
            Answer::Names(names) => Reply::Names(names.clone()),
            Answer::Refused(reason) => Reply::Refused { reason: *reason },
        };
        if let (Answer::Done, Call::Names(verb)) = (&told.answer, &call) {
            self.forget(verb);
        }
        self.finish(cx, told.tag.lane, reply);
    }

    /// What it knew of files that are called otherwise now, or share their chunks.
    fn forget(&mut self, verb: &Verb) {
        if let Verb::Delete { path } | Verb::Rename { path, .. } | Verb::Snapshot { path, .. } = verb {
            let below = |name: &str| {
                name.strip_prefix(&**path).is_some_and(|it| it.is_empty() || it.starts_with('/'))
            };
            self.known.retain(|(name, _), _| !below(name) && path.as_ref() != "/");
        }
    }

    /// The master has said where a chunk is.
    fn on_located(&mut self, cx: &mut Cx<'_, Node>, located: &Located) {
        let (tag, lane) = (located.tag, located.tag.lane);
        let until = cx.now().saturating_add_unsigned(self.config.cache);
        let Some(job) = self.asked(tag).filter(|it| it.stage == Stage::Master) else { return };
        job.failed = None;
        let stat = matches!(job.call, Call::Stat { .. });
        match &located.found {
            Found::Chunk(chunk) => {
                (job.count, job.denied) = (Some(chunk.count), 0);
                if let Call::Read { path, .. } | Call::Write { path, .. } | Call::Append { path, .. } =
                    &job.call
                {
                    let key = (path.clone(), chunk.index);
                    if self.known.len() >= MOST_KNOWN {
                        self.known.clear();
                    }
                    self.known.insert(key, (chunk.clone(), until));
                }
                self.logged = self.logged.max(located.logged);
                self.at_chunk(cx, lane, chunk.clone());
            }
            Found::End(count) if stat => self.finish(cx, lane, Reply::File { size: 0, chunks: *count }),
            Found::End(_) => self.finish_reading(cx, lane),
            Found::Folder(count) if stat => self.finish(cx, lane, Reply::Folder(*count)),
            Found::Folder(_) => self.refuse(cx, lane, Reason::Missing),
            Found::Refused(Reason::Unavailable) if job.denied < PATIENCE => {
                job.denied += 1;
                self.wait(cx, lane);
            }
            Found::Refused(reason) => self.refuse(cx, lane, *reason),
        }
    }

    fn wait(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let retry = Span::exactly(self.config.retry);
        if let Some(job) = self.job(lane) {
            job.stage = Stage::Time;
            cx.arm(Timer::Retry(lane), retry);
        }
    }

    /// It knows where the chunk is that comes next.
    fn at_chunk(&mut self, cx: &mut Cx<'_, Node>, lane: u32, chunk: Arc<Chunk>) {
        let id = cx.id;
        let Some(job) = self.job(lane) else { return };
        job.chunk = Some(chunk.clone());
        if job.missing > 0 {
            // There is a chunk behind the one that ended early.
            job.got = job.got.then(&Content::zeros(job.missing));
            job.done += std::mem::take(&mut job.missing);
            return self.go_on(cx, lane);
        }
        match &job.call {
            Call::Write { .. } | Call::Append { .. } => self.push(cx, lane, &chunk),
            Call::Read { replica: Some(node), .. } => {
                job.stage = Stage::Bytes(vec![*node]);
                self.ask_next(cx, lane);
            }
            _ => {
                self.turn += 1;
                let mut nodes = nearest(Place { node: id, rack: self.rack }, &chunk.members, self.turn);
                nodes.reverse(); // the next is the last
                if let Some(job) = self.job(lane) {
                    job.stage = Stage::Bytes(nodes);
                }
                self.ask_next(cx, lane);
            }
        }
    }

    /// Asks the next replica for bytes.
    fn ask_next(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let chunk_size = self.config.chunk_size;
        let tag = self.tag(lane);
        let Some(job) = self.job(lane) else { return };
        let (Stage::Bytes(nodes), Some(chunk)) = (&mut job.stage, &job.chunk) else { return };
        let (from, len) = match &job.call {
            Call::Read { offset, length, .. } => {
                let from = (offset + job.done) % chunk_size;
                (from, (length - job.done).min(chunk_size - from))
            }
            _ => (0, 0),
        };
        let only_one = matches!(job.call, Call::Read { replica: Some(_), .. });
        let Some(node) = nodes.pop() else {
            return if only_one { self.refuse(cx, lane, Reason::Unavailable) } else { self.fail(cx, lane) };
        };
        let read = Read { tag, handle: chunk.handle, version: chunk.version, from, len };
        cx.send(node, Msg::Read(Arc::new(read)));
        cx.arm(Timer::Retry(lane), self.config.patience(len));
    }

    /// A server has sent bytes, or has none.
    fn on_data(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, data: &Data) {
        let (lane, chunk_size) = (data.tag.lane, self.config.chunk_size);
        let Some(job) = self.asked(data.tag) else { return };
        let Some((content, chunk)) = data.content.as_ref().zip(job.chunk.clone()) else {
            return self.ask_next(cx, lane);
        };
        if let Call::Stat { .. } = job.call {
            let size = chunk.index * chunk_size + data.size;
            return self.finish(cx, lane, Reply::File { size, chunks: chunk.count });
        }
        let Call::Read { offset, length, .. } = &job.call else { return };
        let place = (offset + job.done) % chunk_size;
        let wanted = (length - job.done).min(chunk_size - place);
        job.got = job.got.then(content);
        job.done += content.len();
        job.from.push((chunk.handle, data.version, from));
        job.tries = 0;
        let is_last = job.count.is_some_and(|count| chunk.index + 1 >= count);
        if is_last || job.done >= *length {
            return self.finish_reading(cx, lane);
        }
        job.missing = wanted - content.len();
        self.go_on(cx, lane);
    }

    fn finish_reading(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        if let Some(job) = self.job(lane) {
            let reply = Reply::Bytes { content: job.got.clone(), from: std::mem::take(&mut job.from) };
            self.finish(cx, lane, reply);
        }
    }

    /// Pushes what belongs into a chunk to all who have it.
    fn push(&mut self, cx: &mut Cx<'_, Node>, lane: u32, chunk: &Chunk) {
        let (chunk_size, own, mode) = (self.config.chunk_size, cx.id, self.config.push);
        let tag = self.tag(lane);
        let chain = chain(Place { node: own, rack: self.rack }, &chunk.members);
        let Some(job) = self.job(lane) else { return };
        let content = match &job.call {
            Call::Write { offset, data, .. } => {
                let room = chunk_size - (offset + job.done) % chunk_size;
                data.slice(job.done..job.done + room)
            }
            Call::Append { data, .. } => data.clone(),
            _ => return,
        };
        job.stage = Stage::Data(chain.clone());
        let (data, len) = (DataId { client: own, tag }, content.len());
        let push = |next: &[NodeId]| {
            let (content, relay) = (content.clone(), mode == Push::Pipeline);
            Msg::Push(Arc::new(Pushing { data, content, next: next.to_vec(), relay }))
        };
        match (mode, chain.split_first()) {
            (Push::Star, _) => chain.iter().for_each(|node| cx.send(*node, push(&[]))),
            (_, Some((first, next))) => cx.send(*first, push(next)),
            (_, None) => {}
        }
        cx.arm(Timer::Retry(lane), self.config.patience(len));
    }

    /// A server has the data. When all have, the primary is told what to do with it.
    fn on_pushed(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, tag: Tag) {
        let (lane, client, chunk_size) = (tag.lane, cx.id, self.config.chunk_size);
        let Some(job) = self.asked(tag) else { return };
        let (Stage::Data(missing), Some(chunk)) = (&mut job.stage, job.chunk.clone()) else { return };
        missing.retain(|it| *it != from);
        let Some(primary) = chunk.primary.filter(|_| missing.is_empty()) else { return };
        job.stage = Stage::Primary;
        let (at, by, len) = match &job.call {
            Call::Write { offset, data, .. } => {
                let whole = Whole { op: job.op.0, at: *offset, len: data.len() };
                (Some((offset + job.done) % chunk_size), Some(whole), data.len())
            }
            Call::Append { data, .. } => (None, None, data.len()),
            _ => return,
        };
        let data = DataId { client, tag };
        let tag = self.tag(lane);
        let members = chunk.members.iter().map(|it| it.node).collect();
        let commit = Commit { tag, data, handle: chunk.handle, version: chunk.version, members, at, by };
        cx.send(primary, Msg::Commit(Arc::new(commit)));
        let Span { min, .. } = self.config.patience(len);
        cx.arm(Timer::Retry(lane), Span::exactly(min.saturating_mul(2)));
    }

    /// The primary says how a change has ended.
    fn on_done(&mut self, cx: &mut Cx<'_, Node>, tag: Tag, ended: Ended) {
        let (lane, chunk_size) = (tag.lane, self.config.chunk_size);
        let Some(job) = self.asked(tag) else { return };
        let Some(chunk) = job.chunk.clone() else { return };
        let Ended::At(at) = ended else {
            job.unsure |= ended == Ended::Failed;
            return self.fail(cx, lane);
        };
        job.tries = 0;
        let (content, appended) = match &job.call {
            Call::Write { data, .. } => (data.slice(job.done..job.done + chunk_size - at), false),
            Call::Append { data, .. } => (data.clone(), true),
            _ => return,
        };
        job.done += content.len();
        self.landed = Some(Landed { tag, handle: chunk.handle, at, content, appended });
        if appended {
            return self.finish(cx, lane, Reply::Offset(chunk.index * chunk_size + at));
        }
        self.go_on(cx, lane);
    }

    /// The chunk has no room for a record: it goes to the next one.
    fn on_full(&mut self, cx: &mut Cx<'_, Node>, tag: Tag) {
        let Some(job) = self.asked(tag) else { return };
        job.index = job.chunk.as_ref().map(|it| it.index + 1);
        self.go_on(cx, tag.lane);
    }

    /// It has come to nothing: the master is to see to it that it can work.
    fn fail(&mut self, cx: &mut Cx<'_, Node>, lane: u32) {
        let Some(job) = self.job(lane) else { return };
        job.tries += 1;
        let (tries, chunk) = (job.tries, job.chunk.take());
        job.failed = chunk.as_ref().map(|it| it.version);
        job.index = chunk.as_ref().map(|it| it.index);
        if let Call::Append { path, .. } | Call::Write { path, .. } | Call::Read { path, .. } = &job.call
            && let Some(chunk) = &chunk
        {
            let key = (path.clone(), chunk.index);
            let most = match job.call {
                Call::Append { attempts, .. } => attempts,
                Call::Read { .. } => Some(PATIENCE),
                _ => None,
            };
            self.known.remove(&key);
            if most.is_some_and(|most| tries >= most) {
                return self.refuse(cx, lane, Reason::Unavailable);
            }
        }
        if tries > HASTY { self.wait(cx, lane) } else { self.go_on(cx, lane) }
    }

    /// It cannot be; though some of it may have happened.
    fn refuse(&mut self, cx: &mut Cx<'_, Node>, lane: u32, reason: Reason) {
        let Some(job) = self.job(lane) else { return };
        let changes = matches!(job.call, Call::Write { .. } | Call::Append { .. });
        let unsure = changes && (job.unsure || job.done > 0);
        self.finish(cx, lane, if unsure { Reply::Unsure { reason } } else { Reply::Refused { reason } });
    }

    fn finish(&mut self, cx: &mut Cx<'_, Node>, lane: u32, reply: Reply) {
        let Some(job) = self.lanes.get_mut(lane as usize).and_then(|it| it.job.take()) else { return };
        cx.disarm(Timer::Retry(lane));
        cx.reply(job.op, reply);
        self.idle.push(lane);
    }
}

/// How far another node is: there are no other distances.
fn distance(from: Place, to: Place) -> (bool, bool) {
    (from.node != to.node, from.rack != to.rack)
}

/// Nodes by how close they are; of those that are alike another one is first each `turn`.
fn nearest(from: Place, members: &[Place], turn: usize) -> Vec<NodeId> {
    let mut nodes = members.to_vec();
    nodes.rotate_left(turn % members.len().max(1));
    nodes.sort_by_key(|it| distance(from, *it));
    nodes.into_iter().map(|it| it.node).collect()
}

/// Nodes in a row, each the closest to the one before it.
fn chain(from: Place, members: &[Place]) -> Vec<NodeId> {
    let (mut last, mut left, mut chain) = (from, members.to_vec(), Vec::with_capacity(members.len()));
    while let Some(next) = (0..left.len()).min_by_key(|&it| distance(last, left[it])) {
        last = left.remove(next);
        chain.push(last.node);
    }
    chain
}
