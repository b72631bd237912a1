//! Runs the golden scripts of Raft in manual mode. The expected output of each command is stored below it in
//! the script.
//!
//! | command | effect |
//! |---|---|
//! | `cluster n=3 noop=false …` | creates a cluster; the options are those of `Config`, plus `sync` and `fsync` |
//! | `set n0 log=1,1,2 term=2 vote=n1 commit=1` | sets a server's state |
//! | `set n0 snapshot=5:3 log=3,4` | the same, with a snapshot of the first five entries |
//! | `campaign n0`, `heartbeat n0` | fires the election or heartbeat timer |
//! | `change n0 voters=n1,n2 learners=n3 way=joint`, `leave n0` | requests a membership change |
//! | `expire n0 silence` | fires another timer |
//! | `transfer n0 n1`, `forget n1` | transfers leadership; makes a follower forget its leader |
//! | `snapshot n0`, `compact n0 3` | takes a snapshot; discards entries |
//! | `propose n0 x=5`, `read n0 x mode=read_index` | sends a request to a server |
//! | `status`, `log n0`, `progress n0`, `members`, `ops` | prints state |
//! | `watch A B`, `unwatch` | selects the invariants to check |
//!
//! The commands of [`script_runner`](crate::shared::script_runner) are also available.
use std::fmt::Write as _;

use distlab_components::membership::Membership;
use distlab_components::store::Op;
use distlab_protocols::raft::{
    Call, Command, Config, Disk, Entry, Msg, Node, Progress, ReadMode, Reply, Role, Server, Snapshot, Timer,
    Transition,
};
use distlab_sim::{
    self as sim, DiskModel, Distribution, Error, Invariants, NodeId, OpId, PendingKind, Value, World,
};

use crate::shared::golden::{self, Words};
use crate::shared::script_runner::{ScriptFormat, ScriptRunner};

#[test]
fn golden_scripts_match_their_expected_output() {
    golden::check("raft", Runner::default, |stage, line| stage.run(&Words::of(line)));
}

/// The state of a running script.
#[derive(Default)]
struct Runner {
    runner: ScriptRunner<Node>,
    ops: Vec<(String, OpId)>,
}

impl Runner {
    fn run(&mut self, words: &Words<'_>) -> String {
        let done = self.execute(words);
        self.runner.take_output(done)
    }

    fn execute(&mut self, words: &Words<'_>) -> Result<(), Error> {
        match words.plain[0] {
            "cluster" => self.cluster(words),
            "set" => self.set(words),
            "campaign" => self.fire(words, &Timer::Election),
            "heartbeat" => self.fire(words, &Timer::Heartbeat),
            "propose" => self.propose(words),
            "transfer" => {
                let to = self.node(words, 2);
                self.call_server(self.node(words, 1), format!("transfer to n{}", to.0), Call::Transfer { to })
            }
            "snapshot" => self.call_server(self.node(words, 1), "snapshot".into(), Call::Snapshot),
            "compact" => {
                let index = words.plain[2].parse().unwrap();
                self.call_server(
                    self.node(words, 1),
                    format!("compact up to {index}"),
                    Call::Compact { index },
                )
            }
            "forget" => self.call_server(self.node(words, 1), "forget".into(), Call::ForgetLeader),
            "expire" => self.fire(words, &serde_json::from_value(words.plain[2].into()).unwrap()),
            "change" => {
                let way = words
                    .named
                    .get("way")
                    .map_or(Transition::Auto, |it| serde_json::from_value((*it).into()).unwrap());
                let [voters, learners] = ["voters", "learners"].map(|it| self.runner.nodes(words, it));
                let change = Call::ChangeMembership { voters, learners, way };
                self.call_server(self.node(words, 1), "change".into(), change)
            }
            "leave" => self.call_server(self.node(words, 1), "leave".into(), Call::LeaveJoint),
            "read" => self.read(words),
            "watch" => {
                let names = words.plain[1..].iter().map(|it| it.to_string()).collect();
                self.world().watch(Invariants::Named(names))
            }
            "unwatch" => {
                self.world().unwatch();
                Ok(())
            }
            "status" => self.show(|stage| (0..stage.count()).for_each(|id| stage.show_status(NodeId(id)))),
            "members" => self.show(|stage| (0..stage.count()).for_each(|id| stage.show_members(NodeId(id)))),
            "log" => self.show(|stage| stage.show_log(stage.node(words, 1))),
            "progress" => self.show(|stage| stage.show_progress(stage.node(words, 1))),
            "ops" => self.show(Self::show_ops),
            _ => self.runner.run_command(words),
        }
    }

    fn show(&mut self, what: impl FnOnce(&mut Self)) -> Result<(), Error> {
        what(self);
        Ok(())
    }

    fn world(&mut self) -> &mut World<Node> {
        self.runner.world()
    }
    fn seen(&self) -> &World<Node> {
        self.runner.world_ref()
    }
    /// Returns the node named by the word at position `at`.
    fn node(&self, words: &Words<'_>, at: usize) -> NodeId {
        self.runner.node(words.plain[at])
    }
    fn count(&self) -> u32 {
        self.seen().nodes().len() as u32
    }

    fn cluster(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let sync = Distribution::Constant(words.number("sync").unwrap_or(0));
        let fsync = words.named.get("fsync") != Some(&"false");
        let disk = DiskModel { sync, fsync, ..DiskModel::default() };
        let mut world = World::new(sim::Config { manual: true, disk, ..sim::Config::default() });
        let servers: Vec<NodeId> = (0..words.number("n").unwrap_or(3) as u32).map(NodeId).collect();
        let mut config = serde_json::to_value(Config::new(servers.clone())).unwrap();
        for (name, value) in words.named.iter().filter(|(name, _)| !["n", "sync", "fsync"].contains(name)) {
            assert!(config.get(name).is_some(), "no option `{name}`");
            config[*name] = serde_json::from_str(value).unwrap_or_else(|_| (*value).into());
        }
        let config: Config = serde_json::from_value(config).unwrap();
        for id in &servers {
            world.spawn(&format!("n{}", id.0), Node::Server(Server::new(config.clone())))?;
        }
        world.settle(1_000)?;
        world.clear_trace();
        world.watch(Invariants::All)?;
        self.runner.begin(world);
        self.ops.clear();
        Ok(())
    }

    fn set(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let (id, vote) = (self.node(words, 1), self.runner.nodes(words, "vote"));
        let change = |node: &mut Node, disk: &mut Disk| {
            let Node::Server(server) = node else { return };
            if let Some((index, term)) = words.named.get("snapshot").and_then(|it| it.split_once(':')) {
                let (last_included_index, last_included_term) =
                    (index.parse().unwrap(), term.parse().unwrap());
                let (replica, members) = (server.replica.clone(), None);
                let it = Snapshot { last_included_index, last_included_term, members, replica };
                disk.snapshot = Some(it.into());
                disk.log.begin(last_included_index + 1, last_included_term, &[]);
                server.commit = last_included_index;
            }
            if let Some(terms) = words.named.get("log") {
                let entry = |term: &str| Entry { term: term.parse().unwrap(), command: Command::Noop.into() };
                let entries: Vec<Entry> = terms.split(',').filter(|it| !it.is_empty()).map(entry).collect();
                disk.log.splice(disk.log.first_index(), &entries);
            }
            disk.term = words.number("term").unwrap_or(disk.term);
            disk.voted_for = vote.first().copied().or(disk.voted_for);
            server.commit = words.number("commit").unwrap_or(server.commit);
            server.applied = server.commit;
        };
        self.world().edit(id, change)
    }

    fn propose(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let (key, value) = words.named.iter().next().expect("propose n0 x=5");
        let value: Value = serde_json::from_str(value).unwrap();
        let op = Op::Put { key: (*key).into(), value };
        self.call_server(self.node(words, 1), format!("{key}={}", words.named[key]), Call::Propose { op })
    }

    /// Fires a timer of the server that the command names.
    fn fire(&mut self, words: &Words<'_>, timer: &Timer) -> Result<(), Error> {
        let node = self.node(words, 1);
        self.world().fire(node, timer)
    }

    fn read(&mut self, words: &Words<'_>) -> Result<(), Error> {
        let mode: ReadMode = serde_json::from_value(words.named["mode"].into()).unwrap();
        let op = Op::Get { key: words.plain[2].into() };
        self.call_server(self.node(words, 1), format!("read {}", words.plain[2]), Call::Read { op, mode })
    }

    fn call_server(&mut self, server: NodeId, what: String, call: Call) -> Result<(), Error> {
        let world = self.world();
        let op = world.call(server, call)?;
        let is_call = |kind: &PendingKind<'_, Node>| matches!(kind, PendingKind::Call(_));
        let id = world.pending().iter().find(|it| is_call(&it.kind)).map(|it| it.id).unwrap();
        let asked = world.deliver(id);
        self.ops.push((what, op));
        asked
    }

    fn show_status(&mut self, id: NodeId) {
        let node = self.seen().node(id);
        let disk = node.disk();
        let vote = disk.voted_for.map_or("-".into(), |it| format!("n{}", it.0));
        let (role, commit) = match node.state() {
            Some(Node::Server(server)) => (role(&server.role), server.commit.to_string()),
            _ => ("down", "-".into()),
        };
        let terms: Vec<String> = disk.log.iter_from(1).map(|entry| entry.term.to_string()).collect();
        let first = disk.log.first_index();
        let gone = disk
            .log
            .term_at(first - 1)
            .filter(|_| first > 1)
            .map(|term| format!("..{}:T{term} | ", first - 1));
        let log = gone.unwrap_or_default() + &terms.join(" ");
        let line = format!("n{} {role:9} T:{} V:{vote} C:{commit} log: {log}", id.0, disk.term);
        writeln!(self.runner.output, "{}", line.trim_end()).unwrap();
    }

    fn show_members(&mut self, id: NodeId) {
        let shown = match self.seen().node(id).state() {
            Some(Node::Server(server)) => membership(&server.membership()),
            _ => "down".into(),
        };
        writeln!(self.runner.output, "n{} {shown}", id.0).unwrap();
    }

    fn show_log(&mut self, id: NodeId) {
        let log = &self.seen().node(id).disk().log;
        let lines: Vec<_> = (log.first_index()..)
            .zip(log.iter_from(1))
            .map(|(index, entry)| show_entry(index, entry))
            .collect();
        lines.iter().for_each(|line| writeln!(self.runner.output, "{line}").unwrap());
    }

    fn show_progress(&mut self, id: NodeId) {
        let Some(Node::Server(Server { role: Role::Leader(leader), .. })) = self.seen().node(id).state()
        else {
            return writeln!(self.runner.output, "no leader").unwrap();
        };
        let lines = leader.peers.iter().map(|peer| {
            let state = match &peer.progress {
                Progress::Probe { paused } => format!("probe{}", if *paused { " paused" } else { "" }),
                Progress::Replicate { inflight } => format!("replicate inflight={}", inflight.len()),
                Progress::Snapshot(it) => {
                    format!("snapshot {} has {} of {}", it.last_included_index, it.offset, it.data.len())
                }
            };
            format!("n{} match={} next={} {state}\n", peer.id.0, peer.match_index, peer.next_index)
        });
        self.runner.output += &lines.collect::<String>();
    }

    fn show_ops(&mut self) {
        for (what, op) in &self.ops {
            let world = self.runner.world_ref();
            let answer = match world.op(*op).unwrap().reply() {
                None => "pending".into(),
                Some(Reply::Done { index, term, answer }) => format!("done {index}:T{term} {answer:?}"),
                Some(reply) => format!("{reply:?}"),
            };
            writeln!(self.runner.output, "{what}: {answer}").unwrap();
        }
    }
}

fn role(role: &Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader(_) => "leader",
        Role::PreCandidate => "pre_candidate",
    }
}

fn membership(it: &Membership<NodeId>) -> String {
    let ids = |list: &[NodeId]| list.iter().map(|id| id.0).collect();
    let (voters, outgoing) = (ids(&it.voters), ids(&it.outgoing));
    let (learners, learners_next) = (ids(&it.learners), ids(&it.learners_next));
    Membership::<u32> { voters, outgoing, learners, learners_next, auto_leave: it.auto_leave }.to_string()
}

fn show_entry(index: u64, entry: &Entry) -> String {
    let command = match &*entry.command {
        Command::Noop => "noop".into(),
        Command::Configure { membership: it } => membership(it),
        Command::Register { session } => format!("register {}", session.seq),
        Command::Apply { op: Op::Put { key, value }, .. } => format!("{key}={value}"),
        Command::Apply { op, .. } => format!("{op:?}"),
    };
    format!("{index}:T{} {command}", entry.term)
}

impl ScriptFormat for Node {
    fn message(msg: &Msg) -> String {
        match msg {
            Msg::RequestVote { term, last_log_index, last_log_term } => {
                format!("RequestVote T{term} last {last_log_index}:T{last_log_term}")
            }
            Msg::RequestVoteReply { term, vote_granted } => {
                format!("RequestVoteReply T{term} {}", if *vote_granted { "granted" } else { "refused" })
            }
            Msg::AppendEntries { term, prev_log_index, prev_log_term, entries, leader_commit, .. } => {
                let entries: Vec<_> = (prev_log_index + 1..)
                    .zip(entries.iter())
                    .map(|(index, entry)| show_entry(index, entry))
                    .collect();
                let prev = format!("prev {prev_log_index}:T{prev_log_term}");
                format!("AppendEntries T{term} {prev} commit {leader_commit} [{}]", entries.join(", "))
            }
            Msg::AppendEntriesReply { term, success: true, index, .. } => {
                format!("AppendEntriesReply T{term} has {index}")
            }
            Msg::AppendEntriesReply { term, index, hint_index, hint_term, .. } => {
                format!("AppendEntriesReply T{term} refused {index}, hint {hint_index}:T{hint_term}")
            }
            Msg::PreVote { term, last_log_index, last_log_term } => {
                format!("PreVote T{term} last {last_log_index}:T{last_log_term}")
            }
            Msg::PreVoteReply { term, asked, granted } => {
                let answer = if *granted { "granted" } else { "refused" };
                format!("PreVoteReply T{term} asked T{asked} {answer}")
            }
            Msg::TimeoutNow { term } => format!("TimeoutNow T{term}"),
            Msg::InstallSnapshot { term, last_included_index, chunk, .. } => {
                let last = format!("last {last_included_index}:T{}", chunk.last_included_term);
                let done = if chunk.done { " done" } else { "" };
                format!("InstallSnapshot T{term} {last} offset {} {:?}{done}", chunk.offset, chunk.data)
            }
            Msg::InstallSnapshotReply { term, last_included_index, offset, .. } => match offset {
                &u64::MAX => format!("InstallSnapshotReply T{term} has {last_included_index}"),
                offset => format!("InstallSnapshotReply T{term} wants {last_included_index} from {offset}"),
            },
            Msg::RequestVoteNow { term, last_log_index, last_log_term } => {
                format!("RequestVoteNow T{term} last {last_log_index}:T{last_log_term}")
            }
            other => format!("{other:?}"),
        }
    }
}
