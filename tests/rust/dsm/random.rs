//! Random race-free programs, in which a lock protects each variable. Every read must return the last value
//! written.
use std::collections::BTreeMap;

use super::*;
use crate::shared::{each_seed, test_rng};
use distlab_sim::{Fault, Probability, Rng};

const PROTOCOLS: [Kind; 5] = [Kind::Swap, Kind::Ivy, Kind::SingleWriter, Kind::Treadmarks, Kind::Eager];

/// A machine's pending operation and held locks.
#[derive(Clone, Default)]
struct MachineState {
    op: Option<(OpId, Call)>,
    holds: Vec<u32>,
}

/// A run in which all machines issue random operations concurrently.
struct RandomRun {
    dsm: Dsm,
    machine_states: Vec<MachineState>,
    variables: u32,
    locks: u32,
    /// The last value written to each variable.
    values: BTreeMap<String, i64>,
    done: u64,
    meeting: bool,
}

impl RandomRun {
    fn new(seed: u64, network: Network, config: Config) -> Self {
        let (machines, variables, locks) =
            (config.machines, config.variables.len() as u32, config.locks.len() as u32);
        let size = config.variables.iter().map(|it| it.1 + 8).max().unwrap_or(0);
        let world = sim::Config { seed, network, ..calm(seed) };
        let dsm = Dsm::new(world, config, Content::zeros(size));
        let machine_states = vec![MachineState::default(); machines as usize];
        Self { dsm, machine_states, variables, locks, values: BTreeMap::new(), done: 0, meeting: false }
    }

    /// Chooses a machine's next operation. Locks are acquired in ascending order, and a variable is accessed
    /// only while its lock is held.
    fn next(&mut self, rng: &mut Rng, machine: usize) -> Call {
        let holds = &self.machine_states[machine].holds;
        if holds.is_empty() && self.meeting {
            return Call::Barrier;
        }
        let above = holds.iter().max().map_or(0, |it| it + 1);
        if holds.is_empty() || (above < self.locks && rng.below(6) == 0) {
            let number = above + rng.below(u64::from(self.locks - above)) as u32;
            return lock(&format!("L{number}"));
        }
        let guarded: Vec<u32> = (0..self.variables).filter(|it| holds.contains(&(it % self.locks))).collect();
        let variable = format!("v{}", guarded[rng.below(guarded.len() as u64) as usize]);
        match rng.below(5) {
            0 | 1 => read(&variable),
            2 | 3 => write(&variable, 1 + rng.below(1 << 40) as i64),
            _ => unlock(&format!("L{}", holds[rng.below(holds.len() as u64) as usize])),
        }
    }

    fn finish(&mut self, machine: usize, call: &Call, reply: &Reply) -> Result<(), String> {
        self.done += 1;
        match (call, reply) {
            (_, Reply::Refused { detail, .. }) => return Err(format!("{call:?}: {detail}")),
            (Call::Lock { key }, _) => self.machine_states[machine].holds.push(key[1..].parse().unwrap()),
            (Call::Unlock { key }, _) => {
                self.machine_states[machine].holds.retain(|it| format!("L{it}") != **key)
            }
            (Call::Write { key, value }, _) => drop(self.values.insert(key.to_string(), *value)),
            (Call::Read { key }, Reply::Value(found)) => {
                let expected = self.values.get(&**key).copied().unwrap_or(0);
                if *found != expected {
                    return Err(format!("machine {machine} reads {found} from {key}, not {expected}"));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Runs until `operations` operations have completed.
    fn run(&mut self, rng: &mut Rng, operations: u64) -> Result<(), String> {
        let mut met = 0;
        while self.done < operations {
            for machine in 0..self.machine_states.len() {
                if let Some((op, call)) = self.machine_states[machine].op.clone() {
                    let Some(reply) = self.dsm.reply(op) else { continue };
                    self.machine_states[machine].op = None;
                    if matches!(call, Call::Barrier) {
                        met += 1;
                        if met == self.machine_states.len() {
                            (met, self.meeting) = (0, false);
                        }
                    }
                    self.finish(machine, &call, &reply)?;
                }
                // A machine that has left the barrier waits for the others to leave it, so that it does not
                // enter the next one.
                let met_already = self.meeting && self.machine_states[machine].holds.is_empty() && met > 0;
                if !met_already {
                    let call = self.next(rng, machine);
                    self.machine_states[machine].op =
                        Some((self.dsm.invoke(machine as u32, call.clone()), call));
                }
            }
            if !self.meeting && met == 0 && rng.below(200) == 0 {
                self.meeting = true;
            }
            let (now, mut events) = (self.dsm.world.now(), 0);
            let run = self.dsm.world.run_some(now + 1_000 * S, 1, &mut events);
            if !run.map_err(|error| error.to_string())? {
                return Err(format!("the run is stuck after {} operations", self.done));
            }
        }
        Ok(())
    }
}

fn lossy() -> Network {
    let latency = Distribution::Uniform { min: MS / 10, max: 3 * MS };
    let (loss, duplicate) = (Probability::try_from(0.03).unwrap(), Probability::try_from(0.05).unwrap());
    Network { latency, loss, duplicate, ..Network::default() }
}

/// Runs random operations on a lossy network. Returns the number of garbage collections, or the first error.
fn random_run(
    seed: u64,
    protocol: Kind,
    change: impl FnOnce(&mut Config),
    operations: u64,
) -> Result<u64, String> {
    let mut rng = test_rng(seed);
    let (machines, locks) = (2 + rng.below(3) as u32, 2 + rng.below(3) as u32);
    let mut config = config(protocol, machines, 6, locks, 1 + rng.below(4) as u32);
    config.start = match (protocol, rng.below(3)) {
        (_, 0) => Start::First,
        (Kind::Swap, _) | (_, 1) => Start::Divided,
        _ => Start::Everywhere,
    };
    change(&mut config);
    let mut random_run = RandomRun::new(seed, lossy(), config);
    random_run.run(&mut rng, operations)?;
    Ok(random_run.dsm.node(0).counts.collections)
}

#[test]
fn race_free_programs_read_the_last_write() {
    each_seed(60, |seed| {
        for protocol in PROTOCOLS {
            random_run(seed, protocol, |_| {}, 300).unwrap_or_else(|it| panic!("{protocol:?}: {it}"));
        }
    });
}

#[test]
fn garbage_collection_loses_no_write() {
    let collections = std::cell::Cell::new(0);
    each_seed(60, |seed| {
        let more = random_run(seed, Kind::Treadmarks, |config| config.collect_above = 20, 600).unwrap();
        collections.set(collections.get() + more);
    });
    assert!(collections.get() > 0 || std::env::var("DISTLAB_SEED").is_ok());
}

#[test]
fn each_mutant_violates_its_invariant_in_random_programs() {
    for (mutant, _, invariant) in MUTANTS {
        let found = (0..400).find_map(|seed| {
            let broken =
                |config: &mut Config| (config.mutant, config.start) = (Some(mutant), Start::Everywhere);
            random_run(seed, Kind::Treadmarks, broken, 300).err()
        });
        let found = found.unwrap_or_else(|| panic!("{mutant:?} is never caught"));
        assert!(found.contains(invariant), "{mutant:?}: {found}");
    }
}

#[test]
fn operations_that_need_a_crashed_machine_fail() {
    each_seed(20, |seed| {
        for protocol in PROTOCOLS {
            let mut dsm = Dsm::new(calm(seed), config(protocol, 3, 6, 3, 1), Content::zeros(384));
            let held = dsm.invoke(2, lock("L0"));
            assert_eq!(dsm.wait(held, S).unwrap(), Some(Reply::Done));
            let waits = dsm.invoke(1, lock("L0"));
            dsm.world.run_until(dsm.world.now() + 100 * MS).unwrap();
            dsm.world.apply(&Fault::crash(NodeId(2))).unwrap();
            let reply = dsm.wait(waits, S).unwrap();
            assert!(matches!(reply, Some(Reply::Refused { .. })), "{protocol:?}: {reply:?}");
            dsm.world.apply(&Fault::Recover { node: NodeId(2) }).unwrap();
            for machine in 0..3 {
                let op = dsm.invoke(machine, Call::Barrier);
                assert!(matches!(dsm.wait(op, S).unwrap(), Some(Reply::Refused { .. })), "{protocol:?}");
            }
        }
    });
}

/// Edits a node's state from outside, to check that the invariants detect what no protocol produces.
#[test]
fn two_writers_or_two_lock_holders_violate_an_invariant() {
    let broken = |change: fn(&mut Node)| {
        let mut dsm = Dsm::new(calm(1), config(Kind::Ivy, 2, 2, 1, 1), Content::zeros(128));
        for machine in 0..2 {
            let op = dsm.invoke(machine, lock("L0"));
            if machine == 0 {
                assert_eq!(dsm.wait(op, S).unwrap(), Some(Reply::Done));
            }
        }
        let edited = dsm.world.edit(NodeId(1), |node, _| change(node));
        edited.map_err(|it| it.to_string()).err().unwrap_or_default()
    };
    let writer = broken(|node| node.memory.pages[0].access = distlab_protocols::dsm::Access::Write);
    assert!(writer.contains("OneWriter"), "{writer}");
    let holder = broken(|node| {
        node.locks.entry(0).or_default().held = true;
    });
    assert!(holder.contains("LockExclusive"), "{holder}");
}
