//! Safety under arbitrary faults, and liveness after their repair.
use super::fault_runs::{FaultRun, final_list};
use super::*;
use distlab_protocols::raft::{Mutant, ReadMode};
use distlab_sim::{Distribution, Network, Weather};

/// Runs with crashes, torn writes, pauses, partitions, message loss, duplication and delay, clocks at half to
/// double speed, and slow disks. All invariants are checked after every event, and the cluster must recover.
#[test]
fn fault_runs_are_safe_and_recover() {
    each_seed(100, |seed| {
        let read_mode = [ReadMode::Log, ReadMode::ReadIndex][seed as usize % 2];
        let fault_run = FaultRun { servers: 3 + 2 * (seed as u32 / 2 % 2), read_mode, ..FaultRun::default() };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Fault runs with every combination of pre-vote, check-quorum and leader stickiness, and with calls of
/// `Transfer` and `ForgetLeader`.
#[test]
fn fault_runs_with_all_extensions_are_safe_and_recover() {
    each_seed(100, |seed| {
        let read_mode = [ReadMode::Log, ReadMode::ReadIndex][seed as usize % 2];
        let servers = 3 + 2 * (seed as u32 / 2 % 2);
        let fault_run = FaultRun { servers, read_mode, extras: true, ..FaultRun::default() };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// A scenario modeled on the MIT 6.5840 lab tests for figure 8 of the Raft paper. Commands are proposed at
/// all servers. Leaders crash or are isolated soon afterwards, and return when too few servers are left.
#[derive(Clone, Copy)]
pub struct Figure8 {
    pub rounds: u32,
    /// Whether the network loses and delays messages, and leaders are isolated instead of crashed.
    pub unreliable: bool,
    /// Whether commands are proposed in every round. With fewer proposals, a leader more often has only
    /// entries of earlier terms.
    pub eager: bool,
    pub mutant: Option<Mutant>,
}

impl Figure8 {
    pub fn run_seed(self, seed: u64) -> Result<Cluster, String> {
        let world = sim::Config { seed, ..sim::Config::default() };
        let mut cluster = Cluster::with(5, world, |_, config| {
            // As in the figure, entries of earlier terms are replicated without one of the current term.
            (config.noop, config.max_entries, config.mutant) = (false, 1, self.mutant);
        });
        if self.unreliable {
            let delay = Some(Distribution::Uniform { min: 0, max: 26 * MS });
            let weather = Weather { loss: 0.1.try_into().unwrap(), delay, ..Weather::default() };
            cluster.apply(Fault::Weather { from: None, to: None, weather });
        }
        let (mut rng, mut down) = (test_rng(seed), Vec::new());
        for round in 0..self.rounds {
            if self.eager || rng.below(3) == 0 {
                for id in cluster.servers.clone() {
                    cluster.propose(id, i64::from(round));
                }
            }
            let longest = self.longest_pause(&mut rng);
            let until = cluster.world.now() + rng.below(longest) * MS;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
            self.inject_fault(&mut cluster, &mut rng, &mut down)?;
        }
        cluster.repair_all();
        for _ in 0..20 {
            // Without a no-op, only a new command commits the old ones.
            if let Some(leader) = cluster.leader() {
                cluster.propose(leader, -1);
            }
            let until = cluster.world.now() + SECOND;
            cluster.world.run_until(until).map_err(|error| error.to_string())?;
            if cluster.agreed() {
                return Ok(cluster);
            }
        }
        Err(format!("no agreement: {}", cluster.describe()))
    }

    fn longest_pause(self, rng: &mut Rng) -> u64 {
        match (self.eager, rng.below(10)) {
            (true, 0) => 500,
            (true, _) => 13,
            (false, 0..5) => 400,
            (false, _) => 20,
        }
    }

    /// Crashes or isolates the leader. If too few servers are left, restores an earlier victim.
    fn inject_fault(
        self,
        cluster: &mut Cluster,
        rng: &mut Rng,
        down: &mut Vec<NodeId>,
    ) -> Result<(), String> {
        if let Some(node) = cluster.leader().filter(|_| !self.unreliable || rng.below(2) == 0) {
            let fault = if self.unreliable { Fault::Isolate { node } } else { Fault::crash(node) };
            cluster.world.apply(&fault).map_err(|error| error.to_string())?;
            down.push(node);
        }
        if down.len() > 2 {
            let node = down.remove(rng.below(down.len() as u64) as usize);
            cluster.recover(node);
            for other in cluster.servers.clone() {
                if other != node && !down.contains(&other) {
                    cluster.apply(Fault::Mend { from: node, to: other, oneway: false });
                }
            }
        }
        Ok(())
    }
}

#[test]
fn figure_8_in_every_variation_loses_nothing() {
    each_seed(16, |seed| {
        let fault_run =
            Figure8 { rounds: 250, unreliable: seed % 2 == 1, eager: seed / 2 % 2 == 0, mutant: None };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}")).converges();
    });
}

/// An entry that reaches no majority is not committed, and its index can be reused.
#[test]
fn a_minority_commits_nothing() {
    each_seed(20, |seed| {
        let mut cluster = Cluster::new(5, seed);
        let leader = cluster.elect();
        cluster.run(100 * MS);
        let committed = cluster.server(leader).unwrap().commit;
        let cut: Vec<NodeId> = cluster.servers.iter().copied().filter(|id| *id != leader).take(3).collect();
        cut.iter().for_each(|node| cluster.apply(Fault::Isolate { node: *node }));
        let op = cluster.propose(leader, 1);
        cluster.run(2 * SECOND);
        assert_eq!((cluster.reply(op), cluster.server(leader).unwrap().commit), (None, committed));
        cluster.apply(Fault::Heal);
        cluster.converges();
        let leader = cluster.elect();
        let op = cluster.propose(leader, 2);
        cluster.run(SECOND);
        assert!(matches!(cluster.reply(op), Some(Reply::Done { .. })), "{:?}", cluster.reply(op));
    });
}

/// Duplicating every message does not change the outcome.
#[test]
fn messages_that_arrive_twice_change_nothing() {
    each_seed(20, |seed| {
        let run = |duplicate: f64| {
            let network = Network { duplicate: duplicate.try_into().unwrap(), ..Network::default() };
            let world = sim::Config { seed, network, ..sim::Config::default() };
            let mut cluster = Cluster::with(3, world, |_, _| {});
            let client = cluster.client(|_| {});
            let mut answers = Vec::new();
            for value in 0..30 {
                let op = cluster.execute(client, value);
                cluster.run_until(SECOND, |it| it.reply(op).is_some());
                answers.push(cluster.reply(op).cloned());
            }
            cluster.converges();
            (answers, final_list(&cluster))
        };
        assert_eq!(run(1.0), run(0.0));
    });
}

/// After all servers have crashed, the commit index is 0 until the new term's first commit. Then
/// the whole state is restored.
#[test]
fn the_state_survives_a_crash_of_all_servers() {
    each_seed(20, |seed| {
        let mut cluster = Cluster::new(5, seed);
        let client = cluster.client(|_| {});
        for value in 0..50 {
            cluster.execute(client, value);
        }
        cluster.run(3 * SECOND);
        let before = final_list(&cluster);
        assert_eq!(before.len(), 50);
        cluster.servers.clone().into_iter().for_each(|node| cluster.crash(node));
        cluster.run(100 * MS); // messages in flight are dropped
        cluster.servers.clone().into_iter().for_each(|node| cluster.recover(node));
        cluster.run(MS);
        assert!(cluster.servers.iter().all(|id| cluster.server(*id).unwrap().commit == 0));
        cluster.converges();
        assert_eq!(final_list(&cluster), before);
    });
}

/// Theorem 3.3 of the lecture notes: availability falls as the broadcast time approaches the election
/// timeout, but a term never has two leaders.
#[test]
fn availability_falls_as_broadcast_time_nears_election_timeout() {
    let availability = |round_trip: Time| {
        let (mut led, mut total) = (0, 0);
        for seed in 0..4 {
            let latency = Distribution::Uniform { min: round_trip / 4, max: round_trip * 3 / 4 };
            let network = Network { latency, ..Network::default() };
            let world = sim::Config { seed, network, ..sim::Config::default() };
            let mut cluster = Cluster::with(5, world, |_, _| {});
            for _ in 0..600 {
                cluster.run(100 * MS);
                total += 1;
                // Count only a leader that a majority follows.
                let follows = |leader: NodeId| {
                    let of = |id: &&NodeId| cluster.server(**id).unwrap().leader == Some(leader);
                    cluster.servers.iter().filter(of).count() > 2
                };
                led += u64::from(cluster.servers.iter().any(|id| follows(*id)));
            }
        }
        led * 100 / total
    };
    let per_cent: Vec<u64> = [2, 100, 200, 300, 600].map(|ms| availability(ms * MS)).to_vec();
    assert!(per_cent.windows(2).all(|pair| pair[0] >= pair[1]), "{per_cent:?}");
    assert!(per_cent[0] >= 98 && per_cent[4] <= 20, "{per_cent:?}");
}
