//! Golden tests of two-phase and three-phase commit, and the commands of their scripts.
//!
//! | command | effect |
//! |---|---|
//! | `two n=3 acks=true …`, `three n=3 …` | creates a cluster; the options are configuration fields, and `sync` |
//! | `transact x=1 refuse=db2` | a client writes `x` at every participant, and the listed ones vote no |
//! | `fire tc votes` | fires a timer of the latest transaction |
//! | `status` | shows each node's record of the latest transaction, and the client's response |
//!
//! The [shared commands](crate::shared::script_runner) are also available.
use std::fmt::Write as _;

use distlab_components::commitment::{Decision, Ledger, Op, Open, Part, Txn};
use distlab_protocols::two_phase_commit::{ClientConfig, Msg as Msg2};
use distlab_protocols::{
    AnyCall, AnyDisk, AnyMsg, AnyNode, AnyReply, three_phase_commit as three, two_phase_commit as two,
};
use distlab_sim::{
    self as sim, DiskModel, Distribution, Error, Invariants, NodeId, OpId, PendingKind, World,
};

use crate::shared::golden::{self, Words};
use crate::shared::script_runner::{ScriptFormat, ScriptRunner};

#[test]
fn two_phase_commit_matches_its_golden_files() {
    golden::check("two_phase_commit", Script::default, |script, line| script.run(&Words::of(line)));
}

#[test]
fn three_phase_commit_matches_its_golden_files() {
    golden::check("three_phase_commit", Script::default, |script, line| script.run(&Words::of(line)));
}

/// The state of a running script.
#[derive(Default)]
struct Script {
    runner: ScriptRunner<AnyNode>,
    three: bool,
    op: Option<OpId>,
    count: u32,
}

impl ScriptFormat for AnyNode {
    fn message(msg: &AnyMsg) -> String {
        let more = match msg {
            AnyMsg::TwoPhaseCommit(Msg2::Vote { yes, .. })
            | AnyMsg::ThreePhaseCommit(three::Msg::Vote { yes, .. }) => {
                if *yes { " YES" } else { " NO" }.into()
            }
            AnyMsg::TwoPhaseCommit(Msg2::Result { decision, .. })
            | AnyMsg::ThreePhaseCommit(three::Msg::Client(Msg2::Result { decision, .. })) => {
                format!(" {}", show(*decision))
            }
            AnyMsg::ThreePhaseCommit(three::Msg::State { standing, .. }) => {
                let recovered = if standing.recovered { " recovered" } else { "" };
                format!(" {}{recovered}", if standing.precommitted { "precommitted" } else { "in doubt" })
            }
            _ => String::new(),
        };
        format!("{}{more}", sim::label(msg))
    }
    fn note(label: &str, _: u64) -> String {
        label.into()
    }
}

impl Script {
    fn run(&mut self, words: &Words<'_>) -> String {
        let done = match words.plain[0] {
            "two" | "three" => self.cluster(words),
            "transact" => self.transact(words),
            "fire" => self.fire(words),
            "status" => {
                self.show_status();
                Ok(())
            }
            _ => self.runner.run_command(words),
        };
        self.runner.take_output(done)
    }

    fn participants(&self) -> Vec<NodeId> {
        (1..self.runner.world_ref().nodes().len() as u32 - 1).map(NodeId).collect()
    }
    fn client(&self) -> NodeId {
        NodeId(self.runner.world_ref().nodes().len() as u32 - 1)
    }
    fn txn(&self) -> Txn {
        Txn::new(self.client(), 1, self.count)
    }

    fn cluster(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let sync = Distribution::Constant(words.number("sync").unwrap_or(0));
        let disk = DiskModel { sync, fsync: true, ..DiskModel::default() };
        let mut world = World::new(sim::Config { manual: true, disk, ..sim::Config::default() });
        self.three = words.plain[0] == "three";
        let own = |name: &&str| !["n", "sync"].contains(name);
        let options: serde_json::Map<String, serde_json::Value> = words
            .named
            .iter()
            .filter(|(name, _)| own(name))
            .map(|(name, value)| {
                let value = serde_json::from_str(value).unwrap_or_else(|_| (*value).into());
                ((*name).to_owned(), value)
            })
            .collect();
        let protocol = if self.three { "three_phase_commit" } else { "two_phase_commit" };
        let node = |role: &str| -> AnyNode {
            let data = serde_json::json!({ protocol: { role: { "config": options } } });
            serde_json::from_value(data).unwrap()
        };
        world.spawn("tc", node("coordinator"))?;
        let participants: Vec<NodeId> = (1..=words.number("n").unwrap_or(3) as u32).map(NodeId).collect();
        for id in &participants {
            world.spawn(&format!("db{}", id.0 - 1), node("participant"))?;
        }
        let client = two::Client::new(ClientConfig::new(NodeId(0), participants));
        world.spawn(
            "c0",
            if self.three {
                AnyNode::ThreePhaseCommit(three::Node::Client(client))
            } else {
                AnyNode::TwoPhaseCommit(two::Node::Client(client))
            },
        )?;
        world.settle(1_000)?;
        world.clear_trace();
        world.watch(Invariants::All)?;
        self.runner.begin(world);
        (self.op, self.count) = (None, 0);
        Ok(())
    }

    fn transact(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let refuses = self.runner.nodes(words, "refuse");
        let puts: Vec<Op> = words
            .named
            .iter()
            .filter(|(key, _)| **key != "refuse")
            .map(|(key, value)| Op::Put { key: (*key).into(), value: serde_json::from_str(value).unwrap() })
            .collect();
        let part = |node: NodeId| {
            let ops = if refuses.contains(&node) { vec![Op::Refuse] } else { puts.clone() };
            Part { node, ops: ops.into() }
        };
        let call = two::Call::Transact { parts: self.participants().into_iter().map(part).collect() };
        let call = if self.three { AnyCall::ThreePhaseCommit(call) } else { AnyCall::TwoPhaseCommit(call) };
        let client = self.client();
        let world = self.runner.world();
        let op = world.call(client, call)?;
        let is_call = |kind: &PendingKind<'_, AnyNode>| matches!(kind, PendingKind::Call(_));
        let id = world.pending().iter().find(|it| is_call(&it.kind)).map(|it| it.id).unwrap();
        world.deliver(id)?;
        (self.op, self.count) = (Some(op), self.count + 1);
        Ok(())
    }

    fn fire(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let (node, txn) = (self.runner.node(words.plain[1]), self.txn());
        let protocol = if self.three { "three_phase_commit" } else { "two_phase_commit" };
        let timer = serde_json::json!({ protocol: { words.plain[2]: txn } });
        self.runner.world().fire(node, &serde_json::from_value(timer).unwrap())
    }

    fn show_status(&mut self) {
        let txn = self.txn();
        let mut lines = String::new();
        for node in &self.runner.world_ref().nodes()[..self.runner.world_ref().nodes().len() - 1] {
            let down = if node.is_up() { "" } else { ", down" };
            let ledger = match node.disk() {
                AnyDisk::TwoPhaseCommit(ledger) | AnyDisk::ThreePhaseCommit(ledger) => ledger,
                _ => continue,
            };
            writeln!(lines, "{}: {}{down}", node.name(), describe_txn(ledger, txn)).unwrap();
        }
        let reply = self.op.and_then(|op| self.runner.world_ref().op(op)?.reply());
        let response = match reply {
            None => "waits",
            Some(AnyReply::TwoPhaseCommit(reply) | AnyReply::ThreePhaseCommit(reply)) => sim::label(reply),
            Some(_) => "foreign",
        };
        self.runner.output += &format!("{lines}c0: {response}\n");
    }
}

fn show(decision: Decision) -> &'static str {
    match decision {
        Decision::Commit => "commit",
        Decision::Abort => "abort",
    }
}

/// Describes the state of a transaction in a node's ledger.
fn describe_txn(ledger: &Ledger, txn: Txn) -> String {
    let settled = ledger.decision(txn).map(show);
    let open = ledger.open.get(&txn).map(|open| match open {
        Open::Collecting(collecting) => format!("collecting, {} votes", collecting.votes.len()),
        Open::Announcing { .. } => "announcing".into(),
        Open::Prepared { precommitted, .. } => if *precommitted { "precommitted" } else { "in doubt" }.into(),
    });
    let parts: Vec<String> = settled.map(str::to_owned).into_iter().chain(open).collect();
    if parts.is_empty() { "nothing".into() } else { parts.join(", ") }
}
