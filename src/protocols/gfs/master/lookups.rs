//! Client requests to the master: chunk lookups and namespace operations.
//!
//! A request locks the paths that it involves. Most requests complete within one step, so their locks are
//! never visible. A snapshot, deletion or rename holds its locks until the leases on its chunks have ended.
use distlab_components::answered::Session;
use distlab_components::locks::{Mode, Prevention};

use super::*;
use crate::gfs::message::{
    Answer, Chunk, Found, Located, Lookup, NamespaceRequest, NamespaceResponse, Purpose, Tag,
};
use crate::gfs::names::{Change, Name, Verb, locks};

/// A client request that holds or waits for namespace locks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    from: NodeId,
    what: RequestBody,
    /// Number of locks that the request needs.
    locks: usize,
    /// The chunks that must not be written until the request completes, each with whether its lease has
    /// ended.
    ending: SortedMap<Handle, bool>,
    /// Whether the request has acquired its locks and started.
    begun: bool,
}

/// The content of a client request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum RequestBody {
    Lookup(Arc<Lookup>),
    Names(Arc<NamespaceRequest>),
}

impl RequestBody {
    fn tag(&self) -> Tag {
        match self {
            Self::Lookup(lookup) => lookup.tag,
            Self::Names(ask) => ask.tag,
        }
    }
}

impl Master {
    pub(super) fn on_lookup(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lookup: Arc<Lookup>) {
        if !self.leads && (lookup.purpose != Purpose::Read || self.applied_index(cx) < lookup.logged) {
            return self.redirect(cx, from, lookup.tag);
        }
        if self.locks.is_empty() {
            return self.look_up(cx, from, &lookup);
        }
        let locks = locks(&[&lookup.path], Mode::Shared);
        self.lock_and_start(cx, from, RequestBody::Lookup(lookup), &locks);
    }

    pub(super) fn on_ask(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, ask: Arc<NamespaceRequest>) {
        if self.names.has_done(&session(from, ask.tag)) {
            return self.respond(cx, from, ask.tag, Answer::Done);
        }
        let locks = ask.verb.locks();
        self.lock_and_start(cx, from, RequestBody::Names(ask), &locks);
    }

    /// Requests the locks for a client request in order, and starts it if all are granted.
    fn lock_and_start(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        what: RequestBody,
        locks: &[(Arc<str>, Mode)],
    ) {
        if self.requests.values().any(|it| it.from == from && it.what.tag() == what.tag()) {
            return; // a retransmission
        }
        self.last += 1;
        let request = Request { from, what, locks: locks.len(), ending: SortedMap::new(), begun: false };
        self.requests.insert(self.last, request);
        cx.park(("request", self.last));
        for (path, mode) in locks {
            self.locks.request(self.last, path, *mode, Prevention::Nothing);
        }
        self.start_if_locked(cx, self.last);
    }

    /// Starts a request if it holds all its locks.
    fn start_if_locked(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        let has = self.locks.count(number);
        let ready = |it: &&mut Request| !it.begun && it.locks == has;
        let Some(request) = self.requests.get_mut(&number).filter(ready) else { return };
        request.begun = true;
        let cx = &mut cx.serving([("request", number)], "lock");
        let from = request.from;
        match request.what.clone() {
            RequestBody::Lookup(lookup) => {
                self.look_up(cx, from, &lookup);
                self.release(cx, number);
            }
            RequestBody::Names(ask) => match &ask.verb {
                verb @ (Verb::Snapshot { path, .. } | Verb::Delete { path } | Verb::Rename { path, .. })
                    if self.names.check(verb).is_ok() =>
                {
                    self.end_leases(cx, number, path);
                }
                _ => self.execute(cx, number, from, &ask),
            },
        }
    }

    /// Releases the locks of a completed request, and starts the requests that waited for them.
    fn release(&mut self, cx: &mut Cx<'_, Node>, number: u64) {
        self.requests.remove(&number);
        let granted = self.locks.release(number, Prevention::Nothing).granted;
        let next: SortedSet<u64> = granted.into_iter().map(|(owner, _)| owner).collect();
        next.into_iter().for_each(|it| self.start_if_locked(cx, it));
    }

    /// Executes a namespace operation, responds to the client, and releases the locks.
    fn execute(&mut self, cx: &mut Cx<'_, Node>, number: u64, from: NodeId, ask: &NamespaceRequest) {
        let answer = match (&ask.verb, self.names.check(&ask.verb)) {
            (_, Err(reason)) => Answer::Refused(reason),
            (Verb::List { path }, Ok(())) => Answer::Names(self.names.list(path).unwrap_or_default()),
            (verb, Ok(())) => {
                let (session, at) = (session(from, ask.tag), cx.now());
                self.log(cx, Record::Change(Arc::new(Change { session, verb: verb.clone(), at })));
                Answer::Done
            }
        };
        self.respond(cx, from, ask.tag, answer);
        self.release(cx, number);
    }

    fn respond(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, tag: Tag, answer: Answer) {
        let logged = self.applied_index(cx);
        self.send_when_committed(cx, to, Msg::Told(Arc::new(NamespaceResponse { tag, logged, answer })));
    }

    /// Revokes the leases on all chunks below `path`, and blocks new ones until the snapshot, deletion or
    /// rename has completed.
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
        self.chunks_to_fence().into_iter().for_each(|it| self.on_lease_ended(cx, it));
        self.resume_namespace_ops(cx, None);
    }

    /// Marks the lease on chunk `over` as ended, and executes the namespace operations that no longer wait
    /// for any lease.
    pub(super) fn resume_namespace_ops(&mut self, cx: &mut Cx<'_, Node>, over: Option<Handle>) {
        let mut free = Vec::new();
        for (number, request) in &mut self.requests {
            if let Some(it) = over.and_then(|it| request.ending.get_mut(&it)) {
                *it = true;
            }
            if let RequestBody::Names(ask) = &request.what
                && request.begun
                && request.ending.values().all(|it| *it)
            {
                free.push((*number, request.from, ask.clone()));
            }
        }
        for (number, from, ask) in &free {
            self.execute(&mut cx.serving([("request", number)], "lease"), *number, *from, ask);
        }
        if !free.is_empty() {
            self.serve_all_writers(cx);
        }
    }

    /// Returns the chunks that block a namespace operation, have no lease, and still need a new version to
    /// fence off their last primary.
    pub(super) fn chunks_to_fence(&self) -> Vec<Handle> {
        let ending = self.requests.values().flat_map(|it| &it.ending).filter(|it| !it.1).map(|it| *it.0);
        ending.filter(|it| !self.leases.contains_key(it) && !self.rounds.contains_key(it)).collect()
    }

    /// Returns `true` if a pending namespace operation blocks writes to a chunk.
    pub(super) fn is_blocked(&self, handle: Handle) -> bool {
        self.blockers(handle).next().is_some()
    }

    /// Iterates over the numbers of the namespace operations that block writes to a chunk.
    pub(super) fn blockers(&self, handle: Handle) -> impl Iterator<Item = u64> {
        let blockers = self.requests.iter().filter(move |(_, request)| request.ending.contains_key(&handle));
        blockers.map(|(number, _)| *number)
    }

    /// Handles a lookup: responds with the replicas for a read, or queues the client for a lease.
    pub(super) fn look_up(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, lookup: &Lookup) {
        let writes = lookup.purpose != Purpose::Read;
        let file = match self.names.names.get(&lookup.path) {
            Some(Name::File(file)) => file,
            Some(Name::Folder) => {
                let names = self.names.list(&lookup.path).map_or(0, |it| it.len() as u64);
                return self.send_located(cx, from, lookup.tag, Found::Folder(names));
            }
            None if lookup.path.as_ref() == "/" => {
                let names = self.names.list("/").map_or(0, |it| it.len() as u64);
                return self.send_located(cx, from, lookup.tag, Found::Folder(names));
            }
            None => return self.send_located(cx, from, lookup.tag, Found::Refused(Reason::Missing)),
        };
        let (id, count) = (file.id, file.chunks.len() as u64);
        let last = count.saturating_sub(1);
        let index = match lookup.index {
            // An append goes to the last chunk, even if the client's index is out of date.
            Some(index) if lookup.purpose == Purpose::Append => index.max(last),
            index => index.unwrap_or(last),
        };
        if index > count && writes {
            return self.send_located(cx, from, lookup.tag, Found::Refused(Reason::Gap));
        }
        if index >= count && !writes {
            return self.send_located(cx, from, lookup.tag, Found::End(count));
        }
        if index == count {
            // Revoke the lease on the previous last chunk, so that appending clients learn of the new one.
            let last = file.chunks.last().copied().filter(|_| lookup.purpose == Purpose::Write);
            self.log(cx, Record::Chunk { path: lookup.path.clone(), file: id });
            if let Some(last) = last.filter(|it| self.leases.contains_key(it)) {
                self.revoke(cx, last);
            }
        }
        let chunk = self.names.file(&lookup.path).and_then(|it| it.chunks.get(index as usize)).copied();
        let Some(handle) = chunk else { return };
        if !writes {
            return self.respond_to_reader(cx, from, lookup, handle, index);
        }
        if self.names.chunk(handle).is_shared() {
            self.log(cx, Record::Copy { path: lookup.path.clone(), file: id, index });
            return self.look_up(cx, from, lookup);
        }
        let failed = lookup.failed.filter(|_| lookup.index == Some(index));
        let (path, appends) = (lookup.path.clone(), lookup.purpose == Purpose::Append);
        let writer = PendingWrite { from, tag: lookup.tag, path, index, appends, failed };
        self.request_lease(cx, handle, writer);
    }

    /// Responds to a read lookup with the replicas of a chunk.
    fn respond_to_reader(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        lookup: &Lookup,
        handle: Handle,
        index: u64,
    ) {
        let known = self.names.chunk(handle);
        // Until a copy-on-write chunk has been created, reads go to its original.
        let source = if known.version == 0 { self.names.copies.get(&handle).copied() } else { Some(handle) };
        let Some(handle) = source else {
            return self.send_located(cx, from, lookup.tag, Found::End(index)); // the chunk has never been written
        };
        if self.holders(handle).is_empty() {
            if self.reported && self.leads {
                self.send_located(cx, from, lookup.tag, Found::Refused(Reason::Unavailable));
            } else if self.shares_lookups && !self.leads {
                self.redirect(cx, from, lookup.tag); // no heartbeat has reported this chunk yet
            }
            return; // the client retries, possibly at another master
        }
        let chunk = self.chunk(handle, index, &lookup.path, None);
        self.send_located(cx, from, lookup.tag, Found::Chunk(chunk));
    }

    /// Builds the description of a chunk for a lookup response.
    pub(super) fn chunk(
        &self,
        handle: Handle,
        index: u64,
        path: &str,
        primary: Option<NodeId>,
    ) -> Arc<Chunk> {
        let count = self.names.file(path).map_or(0, |it| it.chunks.len() as u64);
        let version = self.names.chunk(handle).version;
        // A writer must reach all replicas of the leased version, including those that have failed since.
        let lease = self.leases.get(&handle).filter(|it| primary.is_some() && !it.members.is_empty());
        let members = lease.map_or(self.holders(handle), |it| &it.members);
        let members = members.iter().map(|it| self.location(*it)).collect();
        Arc::new(Chunk { handle, index, count, version, primary, members })
    }

    pub(super) fn send_located(&mut self, cx: &mut Cx<'_, Node>, to: NodeId, tag: Tag, found: Found) {
        if let Found::Chunk(chunk) = &found {
            self.told = Some((chunk.handle, chunk.version, chunk.members.iter().map(|it| it.node).collect()));
        }
        let logged = self.applied_index(cx);
        self.send_when_committed(cx, to, Msg::Located(Arc::new(Located { tag, logged, found })));
    }
}

/// The session under which a client's namespace request is deduplicated.
fn session(client: NodeId, tag: Tag) -> Session {
    Session { client, lane: tag.lane, seq: tag.seq }
}
