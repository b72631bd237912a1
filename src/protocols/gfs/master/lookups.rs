//! What clients ask the master: where chunks are, and what is to become of names.
//!
//! Requests lock the paths that they are about. Most are done at once, and then nobody notices; a snapshot has to wait for leases.
use distlab_components::answered::Session;
use distlab_components::locks::{Mode, Prevention};

use super::*;
use crate::gfs::message::{Answer, Ask, Chunk, Found, Located, Lookup, Purpose, Tag, Told};
use crate::gfs::names::{Change, Name, Verb, locks};

/// A request that has locks, or waits for them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    from: NodeId,
    what: What,
    /// How many locks it takes.
    locks: usize,
    /// Chunks that nobody may write to until it is done, and whether nobody can by now.
    ending: SortedMap<Handle, bool>,
    /// Whether it has begun.
    begun: bool,
}

/// What somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum What {
    Lookup(Arc<Lookup>),
    Names(Arc<Ask>),
}

impl What {
    fn tag(&self) -> Tag {
        match self {
            Self::Lookup(lookup) => lookup.tag,
            Self::Names(ask) => ask.tag,
        }
    }
}

impl Master {
    pub(super) fn on_lookup(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lookup: Arc<Lookup>) {
        if !self.leads && (lookup.purpose != Purpose::Read || self.last(cx) < lookup.logged) {
            return self.redirect(cx, from, lookup.tag);
        }
        if self.locks.is_empty() {
            return self.look_up(cx, from, &lookup);
        }
        let locks = locks(&[&lookup.path], Mode::Shared);
        self.request(cx, from, What::Lookup(lookup), &locks);
    }

    pub(super) fn on_ask(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, ask: Arc<Ask>) {
        if self.names.has_done(&session(from, ask.tag)) {
            return self.tell(cx, from, ask.tag, Answer::Done);
        }
        let locks = ask.verb.locks();
        self.request(cx, from, What::Names(ask), &locks);
    }

    /// Takes the locks for a request, in order, and carries it out when it has all.
    fn request(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, what: What, locks: &[(Arc<str>, Mode)]) {
        if self.requests.values().any(|it| it.from == from && it.what.tag() == what.tag()) {
            return; // it was sent again
        }
        self.last += 1;
        let request = Request { from, what, locks: locks.len(), ending: SortedMap::new(), begun: false };
        self.requests.insert(self.last, request);
        for (path, mode) in locks {
            self.locks.request(self.last, path, *mode, Prevention::Nothing);
        }
        self.begin(cx, self.last);
    }

    /// Begins with a request if it has its locks.
    fn begin(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        let has = self.locks.count(number);
        let ready = |it: &&mut Request| !it.begun && it.locks == has;
        let Some(request) = self.requests.get_mut(&number).filter(ready) else { return };
        request.begun = true;
        let from = request.from;
        match request.what.clone() {
            What::Lookup(lookup) => {
                self.look_up(cx, from, &lookup);
                self.release(cx, number);
            }
            What::Names(ask) => match &ask.verb {
                verb @ (Verb::Snapshot { path, .. } | Verb::Delete { path } | Verb::Rename { path, .. })
                    if self.names.check(verb).is_ok() =>
                {
                    self.end_leases(cx, number, path);
                }
                _ => self.carry_out(cx, number, from, &ask),
            },
        }
    }

    /// A request is over: others may have their locks.
    fn release(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        self.requests.remove(&number);
        let granted = self.locks.release(number, Prevention::Nothing).granted;
        let next: SortedSet<u64> = granted.into_iter().map(|(owner, _)| owner).collect();
        next.into_iter().for_each(|it| self.begin(cx, it));
    }

    /// Does something to names, or says what there are.
    fn carry_out(&mut self, cx: &mut Cx<'_, Node>, number: u64, from: NodeId, ask: &Ask) {
        let answer = match (&ask.verb, self.names.check(&ask.verb)) {
            (_, Err(reason)) => Answer::Refused(reason),
            (Verb::List { path }, Ok(())) => Answer::Names(self.names.list(path).unwrap_or_default()),
            (verb, Ok(())) => {
                let (session, at) = (session(from, ask.tag), cx.now());
                self.log(cx, Record::Change(Arc::new(Change { session, verb: verb.clone(), at })));
                Answer::Done
            }
        };
        self.tell(cx, from, ask.tag, answer);
        self.release(cx, number);
    }

    fn tell(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, tag: Tag, answer: Answer) {
        let logged = self.last(cx);
        self.say(cx, to, Msg::Told(Arc::new(Told { tag, logged, answer })));
    }

    /// Nobody may write to what is copied, deleted or renamed: leases are taken back, and given to nobody until it is done.
    fn end_leases(&mut self, cx: &mut Cx<'_, Node>, number: u64, path: &str) {
        let files = self.names.below(path).filter_map(|(_, it)| match it {
            Name::File(file) => Some(&file.chunks),
            Name::Folder => None,
        });
        let is_over = |it: &Handle| {
            let known = self.names.chunk(*it);
            known.holder.is_none() && !self.rounds.contains_key(it)
        };
        let matters = |it: &(Handle, bool)| !it.1 || self.askers.contains_key(&it.0);
        let all = files.flat_map(Chunked::iter).map(|it| (*it, is_over(it))).filter(matters);
        let mut ending: SortedMap<Handle, bool> = all.collect();
        if self.config.breaks(Mutant::SnapshotUnderLease) {
            ending.clear();
        }
        let busy: Vec<Handle> = ending.iter().filter(|it| !it.1).map(|it| *it.0).collect();
        if let Some(request) = self.requests.get_mut(&number) {
            request.ending = ending;
        }
        for handle in busy {
            if !self.leases.contains_key(&handle) {
                self.inherit(cx, handle, true);
            }
            self.revoke(cx, handle);
        }
        self.must_end_still().into_iter().for_each(|it| self.on_lease_over(cx, it));
        self.see_what_is_over(cx, None);
    }

    /// Nobody can write to a chunk any more; snapshots that have waited for it may go on.
    pub(super) fn see_what_is_over(&mut self, cx: &mut Cx<'_, Node>, over: Option<Handle>) {
        let mut free = Vec::new();
        for (number, request) in &mut self.requests {
            if let Some(it) = over.and_then(|it| request.ending.get_mut(&it)) {
                *it = true;
            }
            if let What::Names(ask) = &request.what
                && request.begun
                && request.ending.values().all(|it| *it)
            {
                free.push((*number, request.from, ask.clone()));
            }
        }
        for (number, from, ask) in &free {
            self.carry_out(cx, *number, *from, ask);
        }
        if !free.is_empty() {
            self.go_on_with_all(cx);
        }
    }

    /// Chunks that nobody leads, as far as the master knows, and that have yet to get a new version before a snapshot.
    pub(super) fn must_end_still(&self) -> Vec<Handle> {
        let ending = self.requests.values().flat_map(|it| &it.ending).filter(|it| !it.1).map(|it| *it.0);
        ending.filter(|it| !self.leases.contains_key(it) && !self.rounds.contains_key(it)).collect()
    }

    /// Whether nobody may write to a chunk until a snapshot is done.
    pub(super) fn must_end(&self, handle: Handle) -> bool {
        self.requests.values().any(|it| it.ending.contains_key(&handle))
    }

    /// Says where a chunk is, or has somebody lead it.
    pub(super) fn look_up(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lookup: &Lookup) {
        let writes = lookup.purpose != Purpose::Read;
        let file = match self.names.names.get(&lookup.path) {
            Some(Name::File(file)) => file,
            Some(Name::Folder) => {
                let names = self.names.list(&lookup.path).map_or(0, |it| it.len() as u64);
                return self.locate(cx, from, lookup.tag, Found::Folder(names));
            }
            None if lookup.path.as_ref() == "/" => {
                let names = self.names.list("/").map_or(0, |it| it.len() as u64);
                return self.locate(cx, from, lookup.tag, Found::Folder(names));
            }
            None => return self.locate(cx, from, lookup.tag, Found::Refused(Reason::Missing)),
        };
        let (id, count) = (file.id, file.chunks.len() as u64);
        let last = count.saturating_sub(1);
        let index = match lookup.index {
            // Records go to the end, whatever a client knows of that.
            Some(index) if lookup.purpose == Purpose::Append => index.max(last),
            index => index.unwrap_or(last),
        };
        if index > count && writes {
            return self.locate(cx, from, lookup.tag, Found::Refused(Reason::Gap));
        }
        if index >= count && !writes {
            return self.locate(cx, from, lookup.tag, Found::End(count));
        }
        if index == count {
            // Whoever appends to what was the last chunk is to hear that it is not any more.
            let last = file.chunks.last().copied().filter(|_| lookup.purpose == Purpose::Write);
            self.log(cx, Record::Chunk { path: lookup.path.clone(), file: id });
            if let Some(last) = last.filter(|it| self.leases.contains_key(it)) {
                self.revoke(cx, last);
            }
        }
        let chunk = self.names.file(&lookup.path).and_then(|it| it.chunks.get(index as usize)).copied();
        let Some(handle) = chunk else { return };
        if !writes {
            return self.tell_reader(cx, from, lookup, handle, index);
        }
        if self.names.chunk(handle).is_shared() {
            self.log(cx, Record::Copy { path: lookup.path.clone(), file: id, index });
            return self.look_up(cx, from, lookup);
        }
        let failed = lookup.failed.filter(|_| lookup.index == Some(index));
        let (path, appends) = (lookup.path.clone(), lookup.purpose == Purpose::Append);
        let asker = Asker { from, tag: lookup.tag, path, index, appends, failed };
        self.want(cx, handle, asker);
    }

    /// Says where a chunk can be read.
    fn tell_reader(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        lookup: &Lookup,
        handle: Handle,
        index: u64,
    ) {
        let known = self.names.chunk(handle);
        // What is to be a copy is still what it is copied from.
        let source = if known.version == 0 { self.names.copies.get(&handle).copied() } else { Some(handle) };
        let Some(handle) = source else {
            return self.locate(cx, from, lookup.tag, Found::End(index)); // nobody has written to it yet
        };
        if self.holders(handle).is_empty() {
            if self.reported && self.leads {
                self.locate(cx, from, lookup.tag, Found::Refused(Reason::Unavailable));
            }
            return; // it asks again, or somebody else
        }
        let chunk = self.chunk(handle, index, &lookup.path, None);
        self.locate(cx, from, lookup.tag, Found::Chunk(chunk));
    }

    /// A chunk as clients know it.
    pub(super) fn chunk(
        &self,
        handle: Handle,
        index: u64,
        path: &str,
        primary: Option<NodeId>,
    ) -> Arc<Chunk> {
        let count = self.names.file(path).map_or(0, |it| it.chunks.len() as u64);
        let version = self.names.chunk(handle).version;
        // Whoever writes needs all who have the version, also those who were lost since.
        let lease = self.leases.get(&handle).filter(|it| primary.is_some() && !it.members.is_empty());
        let members = lease.map_or(self.holders(handle), |it| &it.members);
        let members = members.iter().map(|it| self.place(*it)).collect();
        Arc::new(Chunk { handle, index, count, version, primary, members })
    }

    pub(super) fn locate(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, tag: Tag, found: Found) {
        if let Found::Chunk(chunk) = &found {
            self.told = Some((chunk.handle, chunk.version, chunk.members.iter().map(|it| it.node).collect()));
        }
        let logged = self.last(cx);
        self.say(cx, to, Msg::Located(Arc::new(Located { tag, logged, found })));
    }
}

/// How a client's request about names is remembered.
fn session(client: NodeId, tag: Tag) -> Session {
    Session { client, lane: tag.lane, seq: tag.seq }
}
