//! Drives a world in manual mode from a script, and implements the commands that the scripts of all protocols
//! share.
//!
//! | command | effect |
//! |---|---|
//! | `deliver from=n0 to=n1 kind=append_entries max=1` | delivers the matching messages in flight |
//! | `drop …`, `duplicate …` | drops or duplicates them |
//! | `stabilize lost=n1,n2` | delivers until no message is left, dropping those to and from the listed nodes |
//! | `sync n0` | completes a disk sync |
//! | `crash n0 torn=true`, `crash n0 process=true`, `recover n0` | crashes or restarts a node |
//! | `pending` | lists the messages in flight |
use std::fmt::Write as _;

use distlab_sim::{Error, Fault, NodeId, PendingKind, Protocol, RowKind, World, label};

use super::golden::Words;

/// Formats a protocol's messages and trace annotations (notes) for the output of scripts.
pub trait ScriptFormat: Protocol {
    fn message(msg: &Self::Msg) -> String;
    fn note(label: &str, number: u64) -> String {
        format!("{label} {number}")
    }
}

/// The state of a golden script: its simulation, once a command has created it, and the output of the current
/// command.
pub struct ScriptRunner<P: ScriptFormat> {
    world: Option<World<P>>,
    pub output: String,
}

impl<P: ScriptFormat> Default for ScriptRunner<P> {
    fn default() -> Self {
        Self { world: None, output: String::new() }
    }
}

impl<P: ScriptFormat> ScriptRunner<P> {
    pub fn begin(&mut self, world: World<P>) {
        self.world = Some(world);
    }
    pub fn world(&mut self) -> &mut World<P> {
        self.world.as_mut().expect("a script begins with a cluster")
    }
    pub fn world_ref(&self) -> &World<P> {
        self.world.as_ref().expect("a script begins with a cluster")
    }
    pub fn node(&self, name: &str) -> NodeId {
        self.world_ref().find(name).unwrap_or_else(|| panic!("no node `{name}`"))
    }
    /// Returns the nodes listed in the option `name`, as in `lost=n1,n2`.
    pub fn nodes(&self, words: &Words<'_>, name: &str) -> Vec<NodeId> {
        words.named.get(name).map_or(Vec::new(), |it| it.split(',').map(|it| self.node(it)).collect())
    }

    /// Takes the output of the current command, including its error if it failed.
    pub fn take_output(&mut self, done: Result<(), Error>) -> String {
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

    /// Executes one of the shared commands.
    pub fn run_command(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let node = |runner: &Self| runner.node(words.plain[1]);
        match words.plain[0] {
            "deliver" => self.each_message(words, Self::deliver),
            "drop" => self.each_message(words, |runner, id, description| {
                writeln!(runner.output, "lost: {description}").unwrap();
                runner.world().discard(id)
            }),
            "duplicate" => self.each_message(words, |runner, id, description| {
                writeln!(runner.output, "doubled: {description}").unwrap();
                runner.world().duplicate(id).map(drop)
            }),
            "pending" => self.each_message(words, |runner, _, description| {
                writeln!(runner.output, "{description}").unwrap();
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

    /// Calls `action` for each message in flight that matches the command's options.
    fn each_message(
        &mut self,
        words: &Words<'_>,
        mut action: impl FnMut(&mut Self, u64, &str) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let (from, to) = (self.nodes(words, "from"), self.nodes(words, "to"));
        let fits = |list: &[NodeId], id: NodeId| list.is_empty() || list.contains(&id);
        let pending = self.world_ref().pending();
        let matching = pending.iter().filter_map(|it| match it.kind {
            PendingKind::Message(sender, msg) => {
                let receiver = it.node.unwrap();
                let kind = words.named.get("kind").is_none_or(|kind| *kind == label(msg));
                (kind && fits(&from, sender) && fits(&to, receiver))
                    .then(|| (it.id, self.describe(sender, receiver, msg)))
            }
            _ => None,
        });
        let max = words.number("max").map_or(usize::MAX, |it| it as usize);
        let chosen: Vec<(u64, String)> = matching.take(max).collect();
        chosen.into_iter().try_for_each(|(id, described)| action(self, id, &described))
    }

    pub fn describe(&self, from: NodeId, to: NodeId, msg: &P::Msg) -> String {
        let name = |id| self.world_ref().node(id).name();
        format!("{} -> {} {}", name(from), name(to), P::message(msg))
    }

    pub fn deliver(&mut self, id: u64, description: &str) -> Result<(), Error> {
        writeln!(self.output, "{description}").unwrap();
        let delivered = self.world().deliver(id);
        self.show_notes();
        delivered
    }

    fn stabilize(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let lost = self.nodes(words, "lost");
        for _ in 0..1_000 {
            let pending = self.world_ref().pending();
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
                Some((id, false, description)) => self.deliver(id, &description)?,
            }
        }
        panic!("the cluster did not stabilize within 1,000 messages");
    }

    /// Appends to the output the trace annotations (notes) that nodes have recorded since the last call.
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
