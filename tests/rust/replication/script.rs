//! Runs the golden scripts of the replication schemes. The expected output of each command is stored below it
//! in the script.
//!
//! Every message takes 1 ms, and times are relative to the start of the cluster.
//!
//! | command | effect |
//! |---|---|
//! | `primary_backup n=3 acks=early …`, `chain …`, `active …` | creates a cluster; the options are those of `Config`, plus `clients`, `sync` (in ms) and `rule` (a mutant of the service) |
//! | `ask c0 append x=5`, `ask c0 get x`, `ask c0 compare x=5 to=6` | starts an operation at a client |
//! | `run 18.5` | runs until that time |
//! | `cut cfg n0`, `mend cfg n0` | cuts or repairs the link in one direction |
//! | `suspect n0`, `test n1 1` | makes the service suspect a server; sends a test-and-set |
//! | `ops`, `servers`, `config` | prints state |
//!
//! The commands of [`script_runner`](crate::shared::script_runner) are also available.
use std::fmt::Write as _;

use super::*;
use crate::shared::golden::{self, Words};
use crate::shared::script_runner::{ScriptFormat, ScriptRunner};
use distlab_protocols::replicas::{Command, Effect, Msg};
use distlab_sim::{DiskModel, Error, PendingKind, Protocol as _, label};

#[test]
fn golden_scripts_match_their_expected_output() {
    golden::check("replication", Runner::default, |stage, line| stage.run(&Words::of(line)));
}

/// The simulated time that a script calls time 0. All nodes have started by then.
const BEGIN: Time = 10 * MS;

/// The state of a running script.
#[derive(Default)]
struct Runner {
    runner: ScriptRunner<Node>,
    ops: Vec<(String, OpId)>,
}

impl ScriptFormat for Node {
    fn message(msg: &Msg) -> String {
        let more = match msg {
            Msg::Request { command, retry } => {
                format!("{}{}", show(command), if *retry { " again" } else { "" })
            }
            Msg::Query { command } => show(command),
            Msg::Answer { answer, .. } => show_answer(answer),
            Msg::Forward { index, command, .. } => format!("{index}: {}", show(command)),
            Msg::Ack { length, settled, .. } => format!("has {length}, all have {settled}"),
            Msg::State { snapshot, .. } => format!("after {}", snapshot.index),
            Msg::VersionIs { index, .. } => format!("{index}"),
            Msg::Service(msg) => return service(msg),
            Msg::Blank { .. } | Msg::Version { .. } | Msg::Confirm { .. } | Msg::Confirmed { .. } => {
                String::new()
            }
        };
        format!("{} {more}", label(msg)).trim_end().into()
    }
}

fn service(msg: &configuration::Msg) -> String {
    use configuration::Msg;
    let more = match msg {
        Msg::Seal { epoch } | Msg::Ready { epoch } => format!("{epoch}"),
        Msg::Sealed { epoch, length } => format!("{epoch}, has {length}"),
        Msg::Config(told) => members(&told.config),
        Msg::Complete { node, .. } => format!("n{}", node.0),
        Msg::TestAndSet { value, .. } => format!("{value}"),
        Msg::Tested { won, value, .. } => format!("{} {value}", if *won { "won" } else { "lost" }),
        _ => String::new(),
    };
    format!("{} {more}", label(msg)).trim_end().into()
}

fn members(config: &Configuration) -> String {
    let names = |members: &[Member]| members.iter().map(|it| format!(" n{}", it.node.0)).collect::<String>();
    let joining =
        if config.joining.is_empty() { String::new() } else { format!(" +{}", names(&config.joining)) };
    format!("{}:{}{joining}", config.epoch, names(&config.serving))
}

fn show(command: &Command) -> String {
    match &command.effect {
        Effect::Op(op) => show_op(op),
        Effect::State { machine, .. } => format!("{machine:?}"),
    }
}

fn show_op(op: &Op) -> String {
    match op {
        Op::Get { key } => format!("get {key}"),
        Op::Append { key, value } => format!("append {key}={value}"),
        Op::Cas { key, expected, value } => format!("compare {key}={expected} to={value}"),
        Op::Put { key, value } => format!("put {key}={value}"),
        other => format!("{other:?}"),
    }
}

fn show_answer(answer: &Answer) -> String {
    match answer {
        Answer::Done => "done".into(),
        Answer::Value(value) => format!("{value}"),
        Answer::Cas { success, current } => {
            format!("{}, is {current}", if *success { "done" } else { "refused" })
        }
        other => format!("{other:?}"),
    }
}

impl Runner {
    fn run(&mut self, words: &Words<'_>) -> String {
        let done = self.execute(words);
        self.runner.take_output(done)
    }

    fn execute(&mut self, words: &Words<'_>) -> Result<(), Error> {
        match words.plain[0] {
            "primary_backup" => self.cluster(Scheme::PrimaryBackup, words),
            "chain" => self.cluster(Scheme::Chain, words),
            "active" => self.cluster(Scheme::Active, words),
            "ask" => self.ask(words),
            "run" => self.run_until_ms(words.plain[1].parse().unwrap()),
            "cut" | "mend" => {
                let (from, to) = (self.runner.node(words.plain[1]), self.runner.node(words.plain[2]));
                let cut = Fault::Cut { from, to, oneway: true };
                let mend = Fault::Mend { from, to, oneway: true };
                self.runner.world().apply(if words.plain[0] == "cut" { &cut } else { &mend })
            }
            "suspect" => {
                let node = self.runner.node(words.plain[1]);
                let service = self.runner.node("cfg");
                self.call(words, service, Call::Service(configuration::Call::Suspect { node }))
            }
            "test" => {
                let node = self.runner.node(words.plain[1]);
                self.call(words, node, Call::TestAndSet { value: words.plain[2].parse().unwrap() })
            }
            "ops" => self.show_ops(),
            "servers" => self.show_servers(),
            "config" => {
                let Disk::Service(disk) = self.runner.world_ref().node(self.runner.node("cfg")).disk() else {
                    unreachable!()
                };
                let shown = members(&disk.register.decided);
                writeln!(self.runner.output, "{shown}").unwrap();
                Ok(())
            }
            _ => self.runner.run_command(words),
        }
    }

    fn cluster(&mut self, scheme: Scheme, words: &Words<'_>) -> Result<(), Error> {
        let servers = words.number("n").unwrap_or(3) as u32;
        let mut options = serde_json::to_value(config(scheme, servers)).unwrap();
        let own = ["n", "clients", "sync", "rule"];
        for (name, value) in words.named.iter().filter(|(name, _)| !own.contains(name)) {
            assert!(options.get(name).is_some(), "no option `{name}`");
            options[*name] = serde_json::from_str(value).unwrap_or_else(|_| (*value).into());
        }
        let rule = words.named.get("rule").map(|it| serde_json::from_value((*it).into()).unwrap());
        let sync = Distribution::Constant(words.number("sync").unwrap_or(0) * MS);
        let disk = DiskModel { sync, ..DiskModel::default() };
        let clients = words.number("clients").unwrap_or(1) as u32;
        let mut cluster = Cluster::new(
            sim::Config { disk, ..calm(0) },
            serde_json::from_value(options).unwrap(),
            rule,
            clients,
        );
        cluster.world.run_until(BEGIN)?;
        cluster.world.clear_trace();
        self.runner.begin(cluster.world);
        self.ops.clear();
        Ok(())
    }

    fn ask(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let named = words.named.iter().find(|(key, _)| **key != "to");
        let value = |text: &str| -> Value { serde_json::from_str(text).unwrap() };
        let op = match (words.plain[2], named) {
            ("get", _) => Op::Get { key: words.plain[3].into() },
            ("put", Some((key, it))) => Op::Put { key: (*key).into(), value: value(it) },
            ("append", Some((key, it))) => Op::Append { key: (*key).into(), value: value(it) },
            ("compare", Some((key, it))) => {
                Op::Cas { key: (*key).into(), expected: value(it), value: value(words.named["to"]) }
            }
            _ => panic!("{:?}", words.plain),
        };
        let server =
            words.plain.iter().position(|it| *it == "at").map(|at| self.runner.node(words.plain[at + 1]));
        let client = self.runner.node(words.plain[1]);
        self.call(words, client, Call::Execute { op, server })
    }

    fn call(&mut self, words: &Words<'_>, node: NodeId, call: Call) -> Result<(), Error> {
        let what = match &call {
            Call::Execute { op, .. } => format!("{} {}", words.plain[1], show_op(op)),
            _ => words.plain.join(" "),
        };
        let world = self.runner.world();
        let op = world.call(node, call)?;
        let id = world.pending_call(op).unwrap();
        self.ops.push((what, op));
        world.deliver(id)
    }

    /// Runs until the time `until`, and prints each message with its time.
    fn run_until_ms(&mut self, until: f64) -> Result<(), Error> {
        let deadline = BEGIN + (until * MS as f64) as Time;
        loop {
            let pending = self.runner.world_ref().pending();
            let Some(next) = pending.first().filter(|it| it.at <= deadline) else { break };
            let what = match next.kind {
                PendingKind::Message(from, msg) => {
                    format!("{:>4} {}", ms(next.at), self.runner.describe(from, next.node.unwrap(), msg))
                }
                _ => String::new(),
            };
            let id = next.id;
            if what.is_empty() {
                let happened = self.runner.world().deliver(id);
                self.runner.show_notes();
                happened?;
            } else {
                self.runner.deliver(id, &what)?;
            }
        }
        self.runner.world().run_until(deadline).map(drop)
    }

    fn show_ops(&mut self) -> Result<(), Error> {
        for (what, op) in &self.ops {
            let answer = match self.runner.world_ref().op(*op).unwrap().answer.as_ref() {
                None => "pending".into(),
                Some((at, Reply::Executed { answer, server })) => {
                    format!("{} at {} by n{}", show_answer(answer), ms(*at), server.0)
                }
                Some((at, Reply::Tested { won, value })) => {
                    format!("{} at {}, is {value}", if *won { "won" } else { "lost" }, ms(*at))
                }
                Some((_, reply)) => label(reply).into(),
            };
            writeln!(self.runner.output, "{what}: {answer}").unwrap();
        }
        Ok(())
    }

    fn show_servers(&mut self) -> Result<(), Error> {
        let mut lines = String::new();
        for node in self.runner.world_ref().nodes() {
            let Disk::Own(own) = node.disk() else { continue };
            let role = match node.state() {
                Some(Node::Client(_) | Node::Service(_)) => continue,
                Some(state) => state.status(node.disk())[0].1.to_string().replace('"', ""),
                None => "down".into(),
            };
            let log: Vec<String> = own.log.after_number(own.log.before()).map(|it| show(&it.0)).collect();
            writeln!(lines, "{} {role:9} {}", node.name(), log.join(", ")).unwrap();
        }
        self.runner.output += &lines;
        Ok(())
    }
}

/// Converts a simulated time to milliseconds since the script's time 0.
fn ms(at: Time) -> f64 {
    (at - BEGIN) as f64 / MS as f64
}
