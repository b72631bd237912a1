//! A chunkserver: keeps replicas, and leads the changes of those for which it has a lease.
//!
//! ```text
//!  Grant [on_grant] -> has the version, and asks for the lease --Commit [on_commit]--> leads it
//!                                                     '--somebody else is told to--> follows [on_apply]
//!  leads --Revoke, and nothing under way [on_revoke]; its term is over [on_timer]; a later version--> does not
//! ```
//! A lease counts from when the server has asked for it: when it said that it has the version, or in a heartbeat. That the
//! master has granted it, it hears from the first client that was told so.
mod changes;
mod upkeep;

use std::collections::VecDeque;
use std::sync::Arc;

pub use changes::Lead;
use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Cx, NodeId, OpId, Reading, SortedMap, SortedSet, Span, Status, Work};
use upkeep::Making;

use super::Node;
use super::config::Config;
use super::disk::{Replica, Write};
use super::message::{Call, Data, DataId, Grant, Msg, Origin, Pushing, Read, Reply, Tag, Timer};
use super::names::{Handle, Reason};

/// How many pushes wait for what is to be done with them; the oldest are forgotten.
const MOST_PUSHED: usize = 4_096;

/// A chunkserver. All but `config` is volatile; what it keeps is on its disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What it may do with chunks.
    #[serde(default)]
    pub roles: SortedMap<Handle, Role>,
    /// The number of its last heartbeat, and when that was.
    #[serde(default)]
    beat: (u64, Reading),
    /// Whether the master has heard what it has: until then its replicas may be stale.
    #[serde(default)]
    confirmed: bool,
    /// Data that waits, and its names by age.
    #[serde(default)]
    pushed: (SortedMap<DataId, Content>, VecDeque<DataId>),
    /// Replicas whose bytes have changed by themselves.
    #[serde(default)]
    bad: SortedSet<Handle>,
    /// Replicas that it copies from others.
    #[serde(default)]
    making: SortedMap<Handle, Making>,
    /// Replicas that the master does not know of yet.
    #[serde(default)]
    new: Vec<Handle>,
    /// The replica that was reported last.
    #[serde(default)]
    reported: Handle,
    /// What leaves when the disk has done something.
    #[serde(default)]
    working: SortedMap<u64, (NodeId, Msg)>,
    /// How much that has been.
    #[serde(default)]
    works: u64,
    /// Ghost state: the chunks whose role the last message may have changed. The invariants check only these.
    #[serde(skip)]
    pub(super) touched: Aside<Vec<Handle>>,
}

/// What a server may do with a chunk, since it has a version of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Role {
    /// The version.
    pub version: u32,
    /// Until when it can lead, if it does; none: not any more.
    pub until: Option<Reading>,
    /// What it leads.
    pub lead: Option<Lead>,
    /// As a follower: changes that may still be overtaken, with the bytes that they are about.
    recent: Vec<(u64, u64, u64)>,
    /// Up to which change all is settled.
    settled: u64,
}

impl Role {
    /// Whether it leads, by the clock of its server.
    pub fn leads(&self, now: Option<Reading>) -> bool {
        let in_time = self.until.is_some_and(|until| now.is_none_or(|now| now < until));
        in_time && self.lead.as_ref().is_some_and(|it| !it.ending)
    }
}

impl Server {
    /// A server before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        let (pushed, working) = Default::default();
        Self {
            config,
            roles: SortedMap::new(),
            beat: (0, 0),
            confirmed: false,
            pushed,
            bad: SortedSet::new(),
            making: SortedMap::new(),
            new: Vec::new(),
            reported: 0,
            working,
            works: 0,
            touched: Aside::default(),
        }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.tell(cx, true);
        cx.arm(Timer::Beat, Span { min: 0, max: self.config.beat }); // not all at once
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        self.touched.clear();
        match &msg {
            Msg::Commit(commit) => self.touched.push(commit.handle),
            Msg::Apply(apply) => self.touched.push(apply.handle),
            Msg::Orders(orders) => self.touched.extend(&orders.extended),
            _ => {}
        }
        match msg {
            Msg::Push(pushing) => self.on_push(cx, &pushing),
            Msg::Commit(commit) => self.on_commit(cx, from, &commit),
            Msg::Apply(apply) => self.on_apply(cx, from, &apply),
            Msg::Applied { handle, version, serial, ok } => {
                self.on_applied(cx, from, (handle, version, serial), ok);
            }
            Msg::Read(read) => self.on_read(cx, from, &read),
            Msg::Grant(grant) => self.on_grant(cx, from, &grant),
            Msg::Revoke { epoch, handle, version } => self.on_revoke(cx, from, epoch, handle, version),
            Msg::Orders(orders) => self.on_orders(cx, from, &orders),
            Msg::Copy(copying) => self.on_copy(cx, from, &copying),
            Msg::Copied(copied) => self.on_copied(cx, from, &copied),
            Msg::Stock(stock) => store(cx, Arc::unwrap_or_clone(stock).0),
            Msg::Moved { epoch, .. } => {
                if self.obeys(cx, from, epoch) {
                    self.tell(cx, true);
                }
            }
            _ => cx.note("message for another role", 0),
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        match timer {
            Timer::Beat => {
                self.tell(cx, false);
                cx.arm(Timer::Beat, Span::exactly(self.config.beat));
            }
            Timer::Term(handle) => {
                if let Some(role) = self.roles.get_mut(&handle) {
                    role.until = None;
                }
            }
            Timer::Change(handle, serial) => self.give_up(cx, handle, serial),
            Timer::Disk(number) => {
                let Some((to, msg)) = self.working.remove(&number) else { return };
                let own = to == cx.id && matches!(msg, Msg::Applied { .. }); // else its node is a client, too
                if own { self.on_message(cx, to, msg) } else { cx.send(to, msg) }
            }
            Timer::Copy(handle) => self.go_on_copying(cx, handle),
            _ => {}
        }
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        match call {
            Call::Damage { handle, at } => self.damage(cx, op, handle, at),
            Call::Store { parts } => {
                store(cx, parts.iter().flat_map(|it| it.replicas(self.config.chunk_size)));
                cx.reply_at_once(op, Reply::Done);
            }
            _ => cx.reply_at_once(op, Reply::Refused { reason: Reason::Missing }),
        }
    }

    /// Flips a bit in byte `at` of a replica, without updating its checksum.
    fn damage(&self, cx: &mut Cx<'_, Node>, op: OpId, handle: Handle, at: u64) {
        let Some(mut replica) = cx.disk().replicas.get(&handle).filter(|it| at < it.size()).cloned() else {
            return cx.reply_at_once(op, Reply::Refused { reason: Reason::Missing });
        };
        replica.damage(at, self.config.block_size);
        cx.write(Write::Replica(handle, Some(replica)));
        cx.reply(op, Reply::Done);
    }

    pub(super) fn status(&self, replicas: usize) -> Status {
        let leads = self.roles.values().filter(|it| it.lead.is_some() && it.until.is_some()).count();
        vec![
            ("role", "chunkserver".into()),
            ("replicas", (replicas as i64).into()),
            ("leads", (leads as i64).into()),
            ("copying", (self.making.len() as i64).into()),
        ]
    }

    /// Has the disk read or write, and then sends something.
    fn after_disk(&mut self, cx: &mut Cx<'_, Node>, bytes: u64, to: NodeId, msg: Msg) {
        self.works += 1;
        self.working.insert(self.works, (to, msg));
        cx.work(Timer::Disk(self.works), Work::disk(bytes));
    }

    /// Keeps data, and hands it on.
    fn on_push(&mut self, cx: &mut Cx<'_, Node>, pushing: &Pushing) {
        let Pushing { data, content, next, relay } = pushing;
        if let Some((first, next)) = next.split_first() {
            let msg = Msg::Push(Arc::new(Pushing { next: next.to_vec(), ..pushing.clone() }));
            if *relay { cx.relay(*first, msg) } else { cx.send_at_once(*first, msg) }
        }
        let (contents, names) = &mut self.pushed;
        if contents.insert(*data, content.clone()).is_none() {
            names.push_back(*data);
        }
        if names.len() > MOST_PUSHED
            && let Some(oldest) = names.pop_front()
        {
            contents.remove(&oldest);
        }
        cx.send_at_once(data.client, Msg::Pushed(data.tag));
    }

    /// A client wants bytes.
    fn on_read(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, read: &Read) {
        let Read { tag, handle, version, from: at, len } = *read;
        let refuse = |tag: Tag| Msg::Data(Arc::new(Data { tag, content: None, size: 0, version: 0 }));
        let replica = cx.disk().replicas.get(&handle).filter(|it| self.confirmed && it.version >= version);
        let Some(replica) = replica else { return cx.send(from, refuse(tag)) };
        let to = at.saturating_add(len).min(replica.size());
        if !replica.is_sound(at, to, self.config.block_size) {
            self.find_damaged(cx, handle);
            return cx.send(from, refuse(tag));
        }
        let (content, size, version) = (replica.data.slice(at..to), replica.size(), replica.version);
        let (bytes, content) = (content.len(), Some(content));
        self.after_disk(cx, bytes, from, Msg::Data(Arc::new(Data { tag, content, size, version })));
    }

    /// Bytes of a replica have changed by themselves: nobody gets it any more.
    fn find_damaged(&mut self, cx: &mut Cx<'_, Node>, handle: Handle) {
        if self.bad.insert(handle) {
            cx.note("damaged", handle);
        }
    }

    /// The master has a chunk get a new version.
    fn on_grant(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, grant: &Grant) {
        let Grant { epoch, handle, version, origin } = *grant;
        if !self.obeys(cx, from, epoch) {
            return;
        }
        let replicas = &cx.disk().replicas;
        let own = replicas.get(&handle);
        if own.is_some_and(|it| it.version > version) {
            return; // it is late
        }
        if self.roles.get(&handle).is_some_and(|it| it.version == version) {
            return cx.send(from, Msg::Granted { handle, version, ok: true }); // it was asked again
        }
        let block_size = self.config.block_size;
        // What is damaged is no basis for anything.
        let sound = |it: &&Replica| it.is_sound(0, it.size(), block_size);
        let basis = match origin {
            // It has had it before it came up again, or this is late: what it has may be more than that by now.
            _ if own.is_some_and(|it| it.version == version) => own.filter(sound).cloned(),
            Origin::Nothing => Some(Replica::default()),
            Origin::Same => own.filter(sound).filter(|_| !self.bad.contains(&handle)).cloned(),
            Origin::CopyOf(old) => replicas.get(&old).filter(sound).cloned(),
        };
        self.give_back(cx, handle);
        let ok = basis.is_some();
        let bytes = match (&basis, origin) {
            (Some(replica), Origin::CopyOf(_)) => replica.size(),
            _ => 0,
        };
        if let Some(replica) = basis {
            cx.write(Write::Replica(handle, Some(Replica { version, ..replica })));
            let until = Some(cx.now().saturating_add_unsigned(self.config.term()));
            let role = Role { version, until, lead: None, recent: Vec::new(), settled: 0 };
            self.roles.insert(handle, role);
            cx.arm(Timer::Term(handle), Span::exactly(self.config.term()));
        }
        let msg = Msg::Granted { handle, version, ok };
        if bytes > 0 { self.after_disk(cx, bytes, from, msg) } else { cx.send(from, msg) }
    }

    /// Whether somebody is the master. Who is not any more is told who is.
    fn obeys(&self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32) -> bool {
        let (known, master) = cx.disk().epoch;
        if epoch > known {
            cx.write(Write::Epoch(epoch, from));
        }
        if epoch < known {
            cx.send(from, Msg::Moved { epoch: known, master });
        }
        epoch >= known
    }
}

/// Writes the first version of installed replicas.
fn store(cx: &mut Cx<'_, Node>, replicas: impl IntoIterator<Item = (Handle, Content)>) {
    let replica = |(handle, data)| (handle, Some(Replica { version: 1, data, marks: None }));
    cx.write(Write::Replicas(replicas.into_iter().map(replica).collect()));
}
