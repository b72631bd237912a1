//! What survives a crash: a service's state in every semantics, and its replies where calls are carried out exactly once.
use std::sync::Arc;

use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading, SortedMap, Storage};

use super::memory::{Amendment, Known, Memory, Reply};
use super::message::Head;
use super::service::Service;

/// A call, as a server knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key {
    /// Who asks.
    pub client: NodeId,
    /// In which of its lives.
    pub session: u32,
    /// The number that the call had first.
    pub number: u64,
}

impl Key {
    /// The call that a letter is about.
    pub const fn of(client: NodeId, head: &Head) -> Self {
        Self { client, session: head.session, number: head.first }
    }
}

/// A node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Disk {
    /// How often it has come up.
    pub life: u32,
    /// What it offers, if it is a server.
    pub service: Option<Service>,
    /// How many methods have run to their end.
    pub runs: u64,
    /// Its replies, where they are to survive.
    pub replies: Memory,
    /// The number of its next question to another service, where that is to survive.
    pub next: u64,
    /// The unfinished methods that have asked others: whoever runs them anew asks by the same numbers.
    pub asked: SortedMap<Key, Box<Begun>>,
    /// The calls that have failed, where nothing else is remembered: a late copy of one must not be carried out.
    pub failed: SortedMap<Key, Reply>,
    /// Of connections, nothing is kept.
    #[serde(skip)]
    pub none: (),
}

/// A change of a disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// The node comes up.
    Life(u32),
    /// A method has run to its end: what it did, and what was answered, at once.
    Run(Run),
    /// A method asks another service.
    Asks(Box<(Key, u64, Option<Box<Begun>>)>),
    /// A call has failed, and this was answered.
    Fails(Key, Option<Reply>),
}

/// A method that has asked other services, and has not ended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Begun {
    /// The numbers that came with the request.
    pub head: [u64; 4],
    /// What is carried out.
    pub method: Arc<str>,
    /// What it was given.
    pub params: Arc<[Json]>,
    /// When the client stops waiting, on this node's clock.
    pub until: Option<Reading>,
    /// Whether it keeps the service's state until it ends.
    pub keeps: bool,
    /// Its questions so far.
    pub asked: Vec<Asked>,
}

/// A question of a method to another service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Asked {
    /// Its number.
    pub number: u64,
    /// A hash of what was asked.
    pub hash: u64,
    /// The life of the other server that was known when it was first asked.
    pub life: u32,
}

/// What a method has done.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "Saved", into = "Saved")]
pub struct Run {
    /// For whom.
    pub key: Key,
    /// Whether it has run: otherwise only its reply is written.
    pub ran: bool,
    /// Whether it has returned, and not raised an error.
    pub returned: bool,
    /// How many have run.
    pub runs: u64,
    /// What has changed besides; most methods only answer.
    pub changed: Option<Box<Changed>>,
}

/// What a method may change.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Changed {
    /// The service's new state, if that has changed.
    pub service: Option<Service>,
    /// What is known of the client from now on, where that is to survive.
    pub known: Option<Option<Known>>,
    /// What changes of that, where something is known already.
    pub amended: Option<Amendment>,
    /// Its questions, of which none are needed any more.
    pub asked: Option<Box<Begun>>,
}

/// A [`Run`] as it is written down.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Run")]
struct Saved {
    key: Key,
    ran: bool,
    returned: bool,
    runs: u64,
    service: Option<Service>,
    known: Option<Option<Known>>,
    #[serde(default)]
    amended: Option<Amendment>,
    asked: Option<Box<Begun>>,
}

impl From<Run> for Saved {
    fn from(Run { key, ran, returned, runs, changed }: Run) -> Self {
        let Changed { service, known, amended, asked } = changed.map_or_else(Changed::default, |it| *it);
        Self { key, ran, returned, runs, service, known, amended, asked }
    }
}

impl From<Saved> for Run {
    fn from(Saved { key, ran, returned, runs, service, known, amended, asked }: Saved) -> Self {
        let changed = Changed { service, known, amended, asked };
        let changed = (changed != Changed::default()).then(|| Box::new(changed));
        Self { key, ran, returned, runs, changed }
    }
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Life(new) => Write::Life(std::mem::replace(&mut self.life, new)),
            Write::Run(mut run) => {
                std::mem::swap(&mut self.runs, &mut run.runs);
                if let Some(it) = &mut run.changed {
                    if it.service.is_some() {
                        std::mem::swap(&mut self.service, &mut it.service);
                    }
                    if let Some(known) = it.known.take() {
                        it.known = Some(swap(&mut self.replies, run.key.client, known));
                    }
                    if let (Some(amendment), Some(known)) =
                        (&mut it.amended, self.replies.get_mut(&run.key.client))
                    {
                        known.amend(amendment);
                    }
                    it.asked = swap(&mut self.asked, run.key, it.asked.take());
                }
                Write::Run(run)
            }
            Write::Asks(mut it) => {
                let (key, next, numbers) = &mut *it;
                std::mem::swap(&mut self.next, next);
                *numbers = swap(&mut self.asked, *key, numbers.take());
                Write::Asks(it)
            }
            Write::Fails(key, reply) => Write::Fails(key, swap(&mut self.failed, key, reply)),
        }
    }

    /// Each write is there or not: so a crash may come between it and what was written after it.
    fn torn(write: &Write, below: &mut dyn FnMut(u32) -> u32) -> Option<Write> {
        Some(write.clone()).filter(|_| below(2) == 1)
    }
}

/// Puts a value where another one was, or none; returns what was there.
fn swap<K: Ord, V>(map: &mut SortedMap<K, V>, key: K, value: Option<V>) -> Option<V> {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    }
}
