//! A chunkserver's heartbeats, and the execution of the master's instructions: lease extension, deletion and
//! cloning.
use super::*;
use crate::gfs::config::Mutant;
use crate::gfs::disk::Marks;
use crate::gfs::message::{Beat, Copied, Copying, Orders};

/// Number of replicas in a partial report. Successive heartbeats cycle through all replicas.
const REPLICAS_PER_REPORT: usize = 64;
/// Number of bytes that are requested at a time during a clone.
const CLONE_PIECE_BYTES: u64 = 16 << 20;

/// A replica that is being cloned from another server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IncomingClone {
    version: u32,
    from: NodeId,
    got: Content,
    marks: Option<Arc<Marks>>,
    /// Size of the source replica in bytes, or `None` while a request is outstanding.
    size: Option<u64>,
    /// Local time of the last request.
    asked: Reading,
}

impl Server {
    /// Sends a heartbeat to all masters, with a full replica report if `whole` is set, and a partial one
    /// otherwise.
    pub(super) fn send_heartbeat(&mut self, cx: &mut Cx<'_, Node>, whole: bool) {
        let cx = &mut cx.serving_nothing();
        let now = cx.now();
        self.beat = (self.beat.0 + 1, now);
        let (replicas, block_size, mut damaged) = (&cx.disk().replicas, self.config.block_size, Vec::new());
        // Verify the checksums of each reported replica (scrubbing).
        let scrub = |(handle, it): (&Handle, &Replica)| {
            if it.marks.is_some() && !it.is_sound(0, it.size(), block_size) {
                damaged.push(*handle);
            }
            (*handle, it.version)
        };
        let mut held: Vec<(Handle, u32)> = if whole {
            replicas.iter().map(scrub).collect()
        } else {
            replicas.iter_after(self.reported).take(REPLICAS_PER_REPORT).map(scrub).collect()
        };
        self.reported = held.last().map_or(0, |it| it.0);
        let new = std::mem::take(&mut self.new);
        held.extend(new.iter().filter_map(|it| Some((*it, replicas.get(it)?.version))));
        let count = replicas.len() as u64;
        damaged.into_iter().for_each(|it| self.mark_corrupt(cx, it));
        let half = now.saturating_add_unsigned(self.config.term() / 2);
        let needs_extension = |role: &Role| {
            let used = role.lead.as_ref().is_some_and(|it| it.used) && role.until.is_some_and(|it| it < half);
            role.leads(Some(now)) && (whole || used)
        };
        let leads =
            self.roles.iter().filter(|(_, it)| needs_extension(it)).map(|(handle, it)| (*handle, it.version));
        let beat = Arc::new(Beat {
            number: self.beat.0,
            boot: cx.boots(),
            epoch: cx.disk().epoch.0,
            whole,
            count,
            held,
            leads: leads.collect(),
            copying: self.making.keys().copied().collect(),
            bad: self.bad.iter().copied().collect(),
        });
        for master in &self.config.masters {
            cx.send(*master, Msg::Beat(beat.clone()));
        }
    }

    /// Executes the instructions in the master's response to a heartbeat.
    pub(super) fn on_orders(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, orders: &Orders) {
        if !self.accept_epoch(cx, from, orders.epoch) {
            return;
        }
        self.confirmed = true;
        let is_latest = orders.number == Orders::fenced_number(self.beat.0, cx.boots());
        for handle in &orders.extended {
            self.extend_lease(cx, *handle, is_latest);
        }
        // Ignore deletions if a newer heartbeat has been sent: the master may rely on the replicas that it
        // reported.
        let delete = if is_latest { &orders.delete[..] } else { &[] };
        for (handle, version) in delete {
            let role = self.roles.get(handle).map_or(0, |it| it.version);
            if role <= *version && cx.disk().replicas.get(handle).is_some_and(|it| it.version <= *version) {
                self.drop_role(cx, *handle);
                self.bad.remove(handle);
                cx.write(Write::Replica(*handle, None));
                cx.note("deleted", *handle);
            }
        }
        for (handle, version, source) in &orders.copy {
            let (from, got) = (*source, Content::default());
            let making = IncomingClone { version: *version, from, got, marks: None, size: None, asked: 0 };
            self.making.insert(*handle, making);
            self.request_piece(cx, *handle);
        }
        if orders.whole {
            self.send_heartbeat(cx, true);
        }
    }

    /// Extends a lease, counted from the send time of the heartbeat that requested the extension.
    fn extend_lease(&mut self, cx: &mut Cx<'_, Node>, handle: Handle, is_latest: bool) {
        let now = cx.now();
        let late = self.config.breaks(Mutant::LateLease);
        let asked = if late { now } else { self.beat.1 };
        let until = asked.saturating_add_unsigned(self.config.term());
        let role = self.roles.get_mut(&handle).filter(|_| is_latest || late);
        if let Some(role) = role.filter(|it| it.leads(None) || late)
            && until > now
        {
            role.until = Some(until);
            role.lead.iter_mut().for_each(|it| it.used = false);
            cx.arm(Timer::Term(handle), Span::exactly(until.abs_diff(now)));
        }
    }

    fn request_piece(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let now = cx.now();
        let Some(making) = self.making.get_mut(&handle) else { return };
        (making.size, making.asked) = (None, now);
        let copying =
            Copying { handle, version: making.version, from: making.got.len(), len: CLONE_PIECE_BYTES };
        cx.send(making.from, Msg::Copy(Arc::new(copying)));
        cx.arm(Timer::Copy(handle), self.config.transfer_timeout(CLONE_PIECE_BYTES));
    }

    /// Serves another server's request for a byte range of a replica that it is cloning.
    pub(super) fn on_copy(&mut self, cx: &mut Cx<'_, Node>, requester: NodeId, copying: &Copying) {
        let Copying { handle, version, from, len } = *copying;
        // Require the exact version, because a newer one may be receiving writes.
        let replica = cx.disk().replicas.get(&handle).filter(|it| it.version == version);
        let to = |it: &Replica| (from + len).min(it.size());
        let sound = |it: &&Replica| it.is_sound(from, to(it), self.config.block_size);
        let found = replica.filter(sound).cloned();
        if replica.is_some() && found.is_none() {
            self.mark_corrupt(cx, handle);
        }
        let content = found.as_ref().map(|it| it.data.slice(from..to(it)));
        let bytes = content.as_ref().map_or(0, Content::len);
        let (size, marks) = found.map_or((0, None), |it| (it.size(), it.marks));
        let copied = Copied { handle, version, from, content, size, marks };
        self.after_disk(cx, bytes, requester, Msg::Copied(Arc::new(copied)));
    }

    /// Stores a received byte range of a clone, and delays the next request to stay within
    /// `Config::clone_rate`.
    pub(super) fn on_copied(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, copied: &Copied) {
        let now = cx.now();
        let Some(making) = self.making.get_mut(&copied.handle) else { return };
        if making.from != from || making.version != copied.version || making.got.len() != copied.from {
            return;
        }
        let Some(content) = &copied.content else {
            self.making.remove(&copied.handle);
            return cx.disarm(Timer::Copy(copied.handle));
        };
        making.got = making.got.then(content);
        (making.size, making.marks) = (Some(copied.size), copied.marks.clone());
        let min_duration =
            u128::from(content.len()) * 1_000_000_000 / u128::from(self.config.clone_rate.max(1));
        let (min_duration, elapsed) = (min_duration as u64, now.abs_diff(making.asked));
        self.works += 1;
        cx.work(Timer::Disk(self.works), Work::disk(content.len()));
        cx.arm(Timer::Copy(copied.handle), Span::exactly(min_duration.saturating_sub(elapsed)));
    }

    /// Requests the next byte range of a clone, stores the complete replica, or abandons the clone after a
    /// timeout.
    pub(super) fn continue_clone(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        let Some(making) = self.making.get(&handle) else { return };
        match making.size {
            Some(size) if making.got.len() < size => self.request_piece(cx, handle),
            size => {
                let IncomingClone { version, got, marks, .. } =
                    self.making.remove(&handle).expect("the clone was found above");
                let own = cx.disk().replicas.get(&handle).map_or(0, |it| it.version);
                if size.is_some() && own < version {
                    self.drop_role(cx, handle);
                    self.bad.remove(&handle);
                    cx.write(Write::Replica(handle, Some(Replica { version, data: got, marks })));
                    self.new.push(handle);
                    cx.note("cloned", handle);
                }
            }
        }
    }
}
