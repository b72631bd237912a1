//! Random fault runs with all kinds of faults, followed by checks of convergence and linearizability.
use distlab_components::store::{Answer, Op};
use distlab_protocols::raft::{Call, Compaction, Mutant, Node, ReadMode, Reply};
use distlab_sim::{self as sim, DiskModel, Distribution, Fault, History, NodeId, Rng, Time, Value, Weather};

use super::{Cluster, MS, push, test_rng};
use crate::shared::lists::{Observation, check_list};

/// The parameters of a random fault run.
#[derive(Clone, Copy)]
pub struct FaultRun {
    pub servers: u32,
    pub clients: u32,
    pub rounds: u32,
    pub mutant: Option<Mutant>,
    pub read_mode: ReadMode,
    pub fsync: bool,
    pub noop: bool,
    pub max_entries: u32,
    /// Whether the servers enable a random subset of the Raft extensions, such as pre-vote and check-quorum,
    /// and the run requests leadership transfers.
    pub extras: bool,
    /// Whether logs are compacted frequently, with a different policy on each server and small chunks.
    pub compaction: bool,
    /// Whether a crash sometimes corrupts the last entry on a disk.
    pub corrupt: bool,
    /// The servers' limit on the number of sessions.
    pub session_limit: Option<u32>,
}

impl Default for FaultRun {
    fn default() -> Self {
        Self {
            servers: 5,
            clients: 3,
            rounds: 60,
            mutant: None,
            read_mode: ReadMode::Log,
            fsync: true,
            noop: true,
            max_entries: 256,
            extras: false,
            compaction: false,
            corrupt: false,
            session_limit: None,
        }
    }
}

impl FaultRun {
    /// Injects faults and then repairs them. Returns an error unless the servers converge, every request
    /// completes, and the results are consistent with one shared list.
    pub fn run_seed(self, seed: u64) -> Result<Cluster, String> {
        let mut rng = test_rng(seed);
        let mut cluster = self.cluster(seed, &mut rng);
        let mut value = 0;
        for _ in 0..self.rounds {
            let fault = match random_fault(&cluster, &mut rng) {
                // Corrupt at most one disk at a time, so that a majority always has every committed entry.
                Fault::Crash { node, lose_unsynced: true, torn, .. }
                    if self.corrupt && cluster.servers.iter().all(|it| is_intact(&cluster, *it)) =>
                {
                    Fault::Crash { node, lose_unsynced: true, torn, corrupt: true }
                }
                fault => fault,
            };
            cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            if self.extras {
                // `ForgetLeader` would invalidate the leader's lease.
                let forget = self.read_mode != ReadMode::Lease;
                request_leader_change(&mut cluster, &mut rng, forget);
            }
            for _ in 0..rng.below(4) {
                let client = cluster.clients[rng.below(u64::from(self.clients)) as usize];
                let op = if rng.below(3) == 0 { Op::Get { key: "log".into() } } else { push(value) };
                value += 1;
                cluster.world.call(client, Call::Execute { op }).unwrap();
            }
            let pause = if rng.below(4) == 0 { rng.below(500) } else { rng.below(60) } * MS;
            let until = cluster.world.now() + pause;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
        }
        cluster.repair_all();
        self.settle(&mut cluster)?;
        match self.read_mode {
            ReadMode::Session => check_sessions(cluster.world.history(), &final_list(&cluster))?,
            _ => check_linearizable(cluster.world.history(), &final_list(&cluster))?,
        }
        Ok(cluster)
    }

    fn cluster(&self, seed: u64, rng: &mut Rng) -> Cluster {
        let sync = [Distribution::Constant(0), Distribution::Uniform { min: 0, max: 4 * MS }];
        let disk = DiskModel {
            sync: sync[rng.below(2) as usize].clone(),
            fsync: self.fsync,
            ..DiskModel::default()
        };
        let lots = if self.extras { rng.below(8) } else { 0 };
        let mut cluster = Cluster::with(
            self.servers,
            sim::Config { seed, disk, ..sim::Config::default() },
            |id, config| {
                (config.mutant, config.noop) = (self.mutant, self.noop);
                config.max_entries = self.max_entries;
                config.prevote =
                    lots & 1 > 0 || matches!(self.mutant, Some(Mutant::PreVoteCounts | Mutant::PreVoteBinds));
                (config.check_quorum, config.leader_liveness) = (lots & 2 > 0, lots & 4 > 0);
                config.session_limit = self.session_limit;
                config.tell_index = self.read_mode == ReadMode::Session;
                if self.compaction {
                    config.compaction = compaction(seed + u64::from(id.0));
                }
                if self.read_mode == ReadMode::Lease {
                    // In a fault run, clocks run at half to double speed.
                    (config.leader_liveness, config.lease_drift_ppm) = (true, Some(600_000));
                    config.heartbeat = 10 * MS;
                }
            },
        );
        for _ in 0..self.clients {
            cluster.client(|config| {
                (config.read_mode, config.register) = (self.read_mode, self.session_limit.is_some());
            });
        }
        cluster
    }

    fn settle(&self, cluster: &mut Cluster) -> Result<(), String> {
        for tenth in 0..200 {
            if !self.noop && tenth % 10 == 0 {
                // Without a no-op, only a new command commits the old ones.
                let op = Op::Get { key: "log".into() };
                cluster.world.call(cluster.clients[0], Call::Execute { op }).unwrap();
            }
            let until = cluster.world.now() + 100 * MS;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
            let of_a_client = |call: &Call| matches!(call, Call::Execute { .. });
            let answered =
                cluster.world.history().ops().iter().all(|op| op.answer.is_some() || !of_a_client(&op.call));
            if answered && cluster.agreed() {
                return Ok(());
            }
            if cluster.world.metrics().events > 200_000 {
                return Err("the cluster does not converge".into());
            }
        }
        let open = cluster.world.history().ops().iter().filter(|op| op.answer.is_none()).count();
        Err(format!("{open} requests are pending 20 s after the last fault{}", cluster.describe()))
    }
}

/// Returns `true` if the server has not lost its last log entry to disk corruption.
fn is_intact(cluster: &Cluster, id: NodeId) -> bool {
    let disk = cluster.disk(id);
    disk.last() == (disk.log.last_term(), disk.log.last_index())
}

/// Returns one of five compaction policies, some of which compact after almost every entry.
pub fn compaction(choice: u64) -> Compaction {
    let base = Compaction { chunk: 16, ..Compaction::default() };
    match choice % 5 {
        0 => Compaction { entries: Some(1), chunk: 7, ..base },
        1 => Compaction { entries: Some(5), keep: 2, ..base },
        2 => Compaction { bytes: Some(100), chunk: 1 << 20, ..base },
        3 => Compaction { factor_percent: Some(100), keep: 1, chunk: 1 << 20, ..base },
        _ => Compaction { every: Some(80 * MS), ..base },
    }
}

/// Occasionally requests a leadership transfer, or makes a server forget its leader.
fn request_leader_change(cluster: &mut Cluster, rng: &mut Rng, forget: bool) {
    let any = |rng: &mut Rng| cluster.servers[rng.below(cluster.servers.len() as u64) as usize];
    let (asked, to) = (cluster.leader().unwrap_or(any(rng)), any(rng));
    match rng.below(6) {
        0 if cluster.world.node(asked).is_up() => {
            cluster.world.call(asked, Call::Transfer { to }).unwrap();
        }
        1 if forget && cluster.world.node(to).is_up() => {
            cluster.world.call(to, Call::ForgetLeader).unwrap();
        }
        _ => {}
    }
}

/// Picks a random fault or repair.
fn random_fault(cluster: &Cluster, rng: &mut Rng) -> Fault {
    let any = |rng: &mut Rng, list: &[NodeId]| list[rng.below(list.len() as u64) as usize];
    let servers = cluster.servers.clone();
    let everybody: Vec<NodeId> = servers.iter().chain(&cluster.clients).copied().collect();
    let victim = match cluster.leader() {
        Some(leader) if rng.below(3) == 0 => leader,
        _ => any(rng, &servers),
    };
    let per_cent = |it: u64| (it as f64 / 100.0).try_into().unwrap();
    let up = cluster.world.node(victim).is_up();
    match rng.below(16) {
        0..=2 if up => {
            let lose_unsynced = rng.below(8) > 0;
            Fault::Crash {
                node: victim,
                lose_unsynced,
                torn: lose_unsynced && rng.below(2) == 0,
                corrupt: false,
            }
        }
        0..=4 if !up => Fault::Recover { node: victim },
        3 => Fault::Pause { node: victim },
        4 | 5 => Fault::Resume { node: victim },
        6 => Fault::Isolate { node: victim },
        7 => Fault::Cut { from: victim, to: other(rng, &everybody, victim), oneway: rng.below(2) == 0 },
        8 => {
            let split = 1 + rng.below(everybody.len() as u64 - 1) as usize;
            let mut mixed = everybody.clone();
            for i in (1..mixed.len()).rev() {
                mixed.swap(i, rng.below(i as u64 + 1) as usize);
            }
            let (one, two) = mixed.split_at(split);
            Fault::Partition { groups: vec![one.to_vec(), two.to_vec()] }
        }
        9 | 10 => Fault::Heal,
        11 => {
            let delay = Some(Distribution::Uniform { min: 0, max: rng.below(80) * MS });
            let (loss, duplicate) = (per_cent(rng.below(40)), per_cent(rng.below(40)));
            let weather = Weather { loss, duplicate, delay, ..Weather::default() };
            Fault::Weather { from: None, to: None, weather }
        }
        12 => Fault::Weather { from: None, to: None, weather: Weather::default() },
        13 => Fault::ClockDrift { node: victim, ppb: rng.below(1_500_000_000) as i64 - 500_000_000 },
        14 => Fault::DiskSlow { node: victim, factor: 1.0, extra: rng.below(100) * MS },
        15 => Fault::DiskSlow { node: victim, factor: 1.0, extra: 0 },
        _ => Fault::Heal,
    }
}

fn other(rng: &mut Rng, all: &[NodeId], than: NodeId) -> NodeId {
    let others: Vec<NodeId> = all.iter().copied().filter(|it| *it != than).collect();
    others[rng.below(others.len() as u64) as usize]
}

/// Returns the final contents of the list that all operations access.
pub fn final_list(cluster: &Cluster) -> Vec<Value> {
    match cluster.server(cluster.servers[0]).unwrap().replica.machine.query(&Op::Get { key: "log".into() }) {
        Answer::Value(Value::List(items)) => items.to_vec(),
        Answer::Value(Value::Null) => Vec::new(),
        other => panic!("{other:?}"),
    }
}

/// Checks the guarantees of [`ReadMode::Session`]: read-your-writes and monotonic reads.
fn check_sessions(history: &History<Node>, list: &[Value]) -> Result<(), String> {
    let mut points: Vec<(NodeId, Time, Time, usize)> = Vec::new();
    for op in history.ops().iter() {
        let Some((at, Reply::Executed { answer: Answer::Value(seen) })) = &op.answer else { continue };
        let Value::List(items) = seen else { continue };
        if !list.starts_with(items) {
            return Err(format!("{:?} saw {items:?}, and the list is {list:?}", op.call));
        }
        points.push((op.node, op.called_at, *at, items.len()));
    }
    for (client, called_at, _, len) in &points {
        let before = points.iter().filter(|it| it.0 == *client && it.2 < *called_at).map(|it| it.3).max();
        if before.is_some_and(|before| *len < before) {
            return Err(format!(
                "client {client:?} saw {len} items at {called_at} ns, and {before:?} before"
            ));
        }
    }
    Ok(())
}

/// Checks that a history of appends to and reads of one list is linearizable.
pub fn check_linearizable(history: &History<Node>, list: &[Value]) -> Result<(), String> {
    let mut seen = Vec::new();
    for op in history.ops().iter() {
        let Some((at, Reply::Executed { answer: Answer::Value(value) })) = &op.answer else { continue };
        let (Call::Execute { op: asked } | Call::Propose { op: asked }) = &op.call else { continue };
        seen.push(Observation::new(op.called_at, *at, asked, value));
    }
    check_list(seen, list)
}
