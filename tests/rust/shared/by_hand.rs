//! A world that a script moves by hand, and the commands that the scripts of all protocols have.
//!
//! | command | |
//! |---|---|
//! | `deliver from=n0 to=n1 kind=append_entries max=1` | delivers what is on its way now |
//! | `drop …`, `duplicate …` | loses or doubles it |
//! | `stabilize lost=n1,n2` | delivers until nothing is left, except to and from some |
//! | `sync n0` | completes a sync of the disk |
//! | `crash n0 torn=true`, `crash n0 process=true`, `recover n0` | |
//! | `pending` | shows what is on its way |
use std::fmt::Write as _;

use distlab::sim::{Error, Fault, NodeId, PendingKind, Protocol, RowKind, World, label};

use super::golden::Words;

/// How a protocol's scripts show what happens.
pub trait Shown: Protocol {
    fn message(msg: &Self::Msg) -> String;
    fn note(label: &str, number: u64) -> String {
        format!("{label} {number}")
    }
}

/// The world, once a script has begun one, and what it has shown since the last command.
pub struct Hands<P: Shown> {
    world: Option<World<P>>,
    pub output: String,
}

impl<P: Shown> Default for Hands<P> {
    fn default() -> Self {
        Self { world: None, output: String::new() }
    }
}

impl<P: Shown> Hands<P> {
    pub fn begin(&mut self, world: World<P>) {
        self.world = Some(world);
    }
    pub fn world(&mut self) -> &mut World<P> {
        self.world.as_mut().expect("a script begins with a cluster")
    }
    pub fn seen(&self) -> &World<P> {
        self.world.as_ref().expect("a script begins with a cluster")
    }
    pub fn node(&self, name: &str) -> NodeId {
        self.seen().find(name).unwrap_or_else(|| panic!("no node `{name}`"))
    }
    /// The nodes that stand behind a name, as in `lost=n1,n2`.
    pub fn nodes(&self, words: &Words<'_>, name: &str) -> Vec<NodeId> {
        words.named.get(name).map_or(Vec::new(), |it| it.split(',').map(|it| self.node(it)).collect())
    }

    /// What a command has shown, and what came of it.
    pub fn shown(&mut self, done: Result<(), Error>) -> String {
        if let Err(error) = done {
            match error {
                Error::Invariant(it) => writeln!(self.output, "violation: {}: {}", it.invariant, it.detail),
                error => writeln!(self.output, "error: {error}"),
            }
            .unwrap();
        }
        self.show_notes();
        std::mem::take(&mut self.output)
    }

    /// Carries out a command that all scripts have.
    pub fn carry_out(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let node = |hands: &Self| hands.node(words.plain[1]);
        match words.plain[0] {
            "deliver" => self.each_message(words, Self::deliver),
            "drop" => self.each_message(words, |hands, id, what| {
                writeln!(hands.output, "lost: {what}").unwrap();
                hands.world().discard(id)
            }),
            "duplicate" => self.each_message(words, |hands, id, what| {
                writeln!(hands.output, "doubled: {what}").unwrap();
                hands.world().duplicate(id).map(drop)
            }),
            "pending" => self.each_message(words, |hands, _, what| {
                writeln!(hands.output, "{what}").unwrap();
                Ok(())
            }),
            "stabilize" => self.stabilize(words),
            "sync" => {
                let node = node(self);
                self.world().complete_write(node)
            }
            "crash" => {
                let crash = Fault::Crash {
                    node: node(self),
                    lose_unsynced: !words.named.contains_key("process"),
                    torn: words.named.contains_key("torn"),
                    corrupt: false,
                };
                self.world().apply(&crash)
            }
            "recover" => {
                let node = node(self);
                self.world().apply(&Fault::Recover { node })
            }
            other => panic!("no command `{other}`"),
        }
    }

    /// Does something with whatever is on its way now and matches.
    fn each_message(
        &mut self,
        words: &Words<'_>,
        mut what: impl FnMut(&mut Self, u64, &str) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let (from, to) = (self.nodes(words, "from"), self.nodes(words, "to"));
        let fits = |list: &[NodeId], id: NodeId| list.is_empty() || list.contains(&id);
        let pending = self.seen().pending();
        let matching = pending.iter().filter_map(|it| match it.kind {
            PendingKind::Message(sender, msg) => {
                let receiver = it.node.unwrap();
                let kind = words.named.get("kind").is_none_or(|kind| *kind == label(msg));
                (kind && fits(&from, sender) && fits(&to, receiver))
                    .then(|| (it.id, self.describe(sender, receiver, msg)))
            }
            _ => None,
        });
        let most = words.number("max").map_or(usize::MAX, |it| it as usize);
        let chosen: Vec<(u64, String)> = matching.take(most).collect();
        chosen.into_iter().try_for_each(|(id, described)| what(self, id, &described))
    }

    pub fn describe(&self, from: NodeId, to: NodeId, msg: &P::Msg) -> String {
        let name = |id| self.seen().node(id).name();
        format!("{} -> {} {}", name(from), name(to), P::message(msg))
    }

    pub fn deliver(&mut self, id: u64, what: &str) -> Result<(), Error> {
        writeln!(self.output, "{what}").unwrap();
        let delivered = self.world().deliver(id);
        self.show_notes();
        delivered
    }

    fn stabilize(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let lost = self.nodes(words, "lost");
        for _ in 0..1_000 {
            let pending = self.seen().pending();
            let next = pending.iter().find_map(|it| match it.kind {
                PendingKind::Message(from, msg) => {
                    let to = it.node.unwrap();
                    let is_lost = lost.contains(&from) || lost.contains(&to);
                    Some((it.id, is_lost, self.describe(from, to, msg)))
                }
                _ => None,
            });
            match next {
                None => return Ok(()),
                Some((id, true, _)) => self.world().discard(id)?,
                Some((id, false, what)) => self.deliver(id, &what)?,
            }
        }
        panic!("it does not come to rest");
    }

    /// Shows what nodes have noted since this was last asked.
    pub fn show_notes(&mut self) {
        let Some(world) = &mut self.world else { return };
        let labels = world.trace().labels();
        for row in world.trace().rows().filter(|row| row.kind == RowKind::Note) {
            let note = P::note(&labels[row.label as usize], row.id);
            writeln!(self.output, "  {}: {note}", world.node(row.node).name()).unwrap();
        }
        world.clear_trace();
    }
}
