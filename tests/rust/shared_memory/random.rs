//! Random programs that take a lock for each variable, and so have no races: every read returns what was written last.
use std::collections::BTreeMap;

use super::*;
use crate::shared::{dice, each_seed};
use distlab::sim::{Fault, Probability, Rng};

const PROTOCOLS: [Kind; 5] = [Kind::Swap, Kind::Ivy, Kind::SingleWriter, Kind::Treadmarks, Kind::Eager];

/// What a machine is doing.
#[derive(Clone, Default)]
struct Doing {
    op: Option<(OpId, Call)>,
    holds: Vec<u32>,
}

/// Machines that all go on by themselves.
struct Storm {
    dsm: Dsm,
    doing: Vec<Doing>,
    variables: u32,
    locks: u32,
    /// What was written last.
    values: BTreeMap<String, i64>,
    done: u64,
    meeting: bool,
}

impl Storm {
    fn new(seed: u64, network: Network, config: Config) -> Self {
        let (machines, variables, locks) =
            (config.machines, config.variables.len() as u32, config.locks.len() as u32);
        let size = config.variables.iter().map(|it| it.1 + 8).max().unwrap_or(0);
        let world = sim::Config { seed, network, ..calm(seed) };
        let dsm = Dsm::new(world, config, Content::zeros(size));
        let doing = vec![Doing::default(); machines as usize];
        Self { dsm, doing, variables, locks, values: BTreeMap::new(), done: 0, meeting: false }
    }

    /// What a machine does next: it takes locks in one order, and uses only what they guard.
    fn next(&mut self, dice: &mut Rng, machine: usize) -> Call {
        let holds = &self.doing[machine].holds;
        if holds.is_empty() && self.meeting {
            return Call::Barrier;
        }
        let above = holds.iter().max().map_or(0, |it| it + 1);
        if holds.is_empty() || (above < self.locks && dice.below(6) == 0) {
            let number = above + dice.below(u64::from(self.locks - above)) as u32;
            return lock(&format!("L{number}"));
        }
        let guarded: Vec<u32> = (0..self.variables).filter(|it| holds.contains(&(it % self.locks))).collect();
        let variable = format!("v{}", guarded[dice.below(guarded.len() as u64) as usize]);
        match dice.below(5) {
            0 | 1 => read(&variable),
            2 | 3 => write(&variable, 1 + dice.below(1 << 40) as i64),
            _ => unlock(&format!("L{}", holds[dice.below(holds.len() as u64) as usize])),
        }
    }

    fn finish(&mut self, machine: usize, call: &Call, reply: &Reply) -> Result<(), String> {
        self.done += 1;
        match (call, reply) {
            (_, Reply::Refused { detail, .. }) => return Err(format!("{call:?}: {detail}")),
            (Call::Lock { key }, _) => self.doing[machine].holds.push(key[1..].parse().unwrap()),
            (Call::Unlock { key }, _) => self.doing[machine].holds.retain(|it| format!("L{it}") != **key),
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

    /// Goes on until so many operations are done.
    fn run(&mut self, dice: &mut Rng, operations: u64) -> Result<(), String> {
        let mut met = 0;
        while self.done < operations {
            for machine in 0..self.doing.len() {
                if let Some((op, call)) = self.doing[machine].op.clone() {
                    let Some(reply) = self.dsm.reply(op) else { continue };
                    self.doing[machine].op = None;
                    if matches!(call, Call::Barrier) {
                        met += 1;
                        if met == self.doing.len() {
                            (met, self.meeting) = (0, false);
                        }
                    }
                    self.finish(machine, &call, &reply)?;
                }
                // Who has met waits for the others, or it would go ahead to the next barrier.
                let met_already = self.meeting && self.doing[machine].holds.is_empty() && met > 0;
                if !met_already {
                    let call = self.next(dice, machine);
                    self.doing[machine].op = Some((self.dsm.ask(machine as u32, call.clone()), call));
                }
            }
            if !self.meeting && met == 0 && dice.below(200) == 0 {
                self.meeting = true;
            }
            let (now, mut events) = (self.dsm.world.now(), 0);
            let run = self.dsm.world.run_some(now + 1_000 * S, 1, &mut events);
            if !run.map_err(|error| error.to_string())? {
                return Err(format!("nothing happens any more after {} operations", self.done));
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

/// How often diffs were collected, or what went wrong.
fn storm(
    seed: u64,
    protocol: Kind,
    change: impl FnOnce(&mut Config),
    operations: u64,
) -> Result<u64, String> {
    let mut dice = dice(seed);
    let (machines, locks) = (2 + dice.below(3) as u32, 2 + dice.below(3) as u32);
    let mut config = config(protocol, machines, 6, locks, 1 + dice.below(4) as u32);
    config.start = match (protocol, dice.below(3)) {
        (_, 0) => Start::First,
        (Kind::Swap, _) | (_, 1) => Start::Divided,
        _ => Start::Everywhere,
    };
    change(&mut config);
    let mut storm = Storm::new(seed, lossy(), config);
    storm.run(&mut dice, operations)?;
    Ok(storm.dsm.node(0).counts.collections)
}

#[test]
fn programs_without_races_read_what_was_written_last() {
    each_seed(60, |seed| {
        for protocol in PROTOCOLS {
            storm(seed, protocol, |_| {}, 300).unwrap_or_else(|it| panic!("{protocol:?}: {it}"));
        }
    });
}

#[test]
fn nothing_is_lost_when_diffs_are_collected() {
    let collections = std::cell::Cell::new(0);
    each_seed(60, |seed| {
        let more = storm(seed, Kind::Treadmarks, |config| config.collect_above = 20, 600).unwrap();
        collections.set(collections.get() + more);
    });
    assert!(collections.get() > 0 || std::env::var("DISTLAB_SEED").is_ok());
}

#[test]
fn each_broken_rule_breaks_its_invariant_in_random_programs() {
    for (mutant, _, invariant) in MUTANTS {
        let found = (0..400).find_map(|seed| {
            let broken =
                |config: &mut Config| (config.mutant, config.start) = (Some(mutant), Start::Everywhere);
            storm(seed, Kind::Treadmarks, broken, 300).err()
        });
        let found = found.unwrap_or_else(|| panic!("{mutant:?} is never caught"));
        assert!(found.contains(invariant), "{mutant:?}: {found}");
    }
}

#[test]
fn who_needs_a_crashed_machine_is_told_so() {
    each_seed(20, |seed| {
        for protocol in PROTOCOLS {
            let mut dsm = Dsm::new(calm(seed), config(protocol, 3, 6, 3, 1), Content::zeros(384));
            let held = dsm.ask(2, lock("L0"));
            assert_eq!(dsm.wait(held, S).unwrap(), Some(Reply::Done));
            let waits = dsm.ask(1, lock("L0"));
            dsm.world.run_until(dsm.world.now() + 100 * MS).unwrap();
            dsm.world.apply(&Fault::crash(NodeId(2))).unwrap();
            let reply = dsm.wait(waits, S).unwrap();
            assert!(matches!(reply, Some(Reply::Refused { .. })), "{protocol:?}: {reply:?}");
            dsm.world.apply(&Fault::Recover { node: NodeId(2) }).unwrap();
            for machine in 0..3 {
                let op = dsm.ask(machine, Call::Barrier);
                assert!(matches!(dsm.wait(op, S).unwrap(), Some(Reply::Refused { .. })), "{protocol:?}");
            }
        }
    });
}

/// What no protocol does, somebody does from outside.
#[test]
fn two_writers_and_two_holders_are_found() {
    let broken = |change: fn(&mut Node)| {
        let mut dsm = Dsm::new(calm(1), config(Kind::Ivy, 2, 2, 1, 1), Content::zeros(128));
        for machine in 0..2 {
            let op = dsm.ask(machine, lock("L0"));
            if machine == 0 {
                assert_eq!(dsm.wait(op, S).unwrap(), Some(Reply::Done));
            }
        }
        let edited = dsm.world.edit(NodeId(1), |node, _| change(node));
        edited.map_err(|it| it.to_string()).err().unwrap_or_default()
    };
    let writer =
        broken(|node| node.memory.pages[0].access = distlab::protocols::shared_memory::Access::Write);
    assert!(writer.contains("OneWriter"), "{writer}");
    let holder = broken(|node| {
        node.locks.entry(0).or_default().held = true;
    });
    assert!(holder.contains("LockExclusive"), "{holder}");
}
