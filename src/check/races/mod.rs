//! Finds data races in the access logs of machines that share memory (Perkovic and Keleher 1996).
//!
//! The log of a machine is divided into epochs. An epoch ends when the machine releases a lock or arrives at
//! a barrier. The vector clock of a machine counts the epochs of each machine that happened before its next
//! event. Memory is split into segments at the boundaries of all accesses and variables, so an access always
//! covers whole segments. Each segment records the last epoch in which each machine read it and wrote it.
//!
//! The race detector of the Go runtime keeps only the last write of each word. That is enough to find a race, but not
//! every pair of machines that has one.
use std::collections::BTreeSet;

use distlab_components::clocks::Entries;
use rustc_hash::FxHashMap;

use crate::consistency::Budget;
use crate::consistency::transactions::{Exhausted, Meter};

#[cfg(test)]
mod tests;

/// The kind of a memory access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    /// A read of shared memory.
    Read,
    /// A write to shared memory.
    Write,
}

/// An entry in the log of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The machine read or wrote a range of memory.
    Access {
        /// Whether the range was read or written.
        kind: Access,
        /// The address of the first byte.
        address: u64,
        /// The length of the range in bytes.
        bytes: u32,
    },
    /// The machine released a lock, which ends its epoch.
    Release,
    /// The machine acquired a lock.
    Acquire {
        /// The index of the machine that released the lock last.
        machine: usize,
        /// The number of the epoch that this release ended on that machine, counted from 0 and including
        /// [`Log::earlier_epochs`].
        epoch: u64,
    },
    /// The machine arrived at a barrier of all machines, which ends its epoch.
    Arrive,
    /// The machine left the barrier.
    Depart,
}

/// The events of one machine during the checked part of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// The events, in program order.
    pub events: Vec<Event>,
    /// The number of epochs that ended before the first event.
    pub earlier_epochs: u32,
    /// The number of barriers at which the machine arrived before the first event.
    pub earlier_barriers: u32,
}

/// Two accesses to one variable, at least one of them a write, that no lock or barrier orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Race {
    /// The index of the variable in the `variables` argument of `find`.
    pub variable: usize,
    /// The index of each machine and the kind of its access, with the lower index first.
    pub accesses: [(usize, Access); 2],
}

/// The reason why [`find`] has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// An [`Event::Acquire`] names a machine that has no log.
    #[error("a lock is acquired from machine {machine}, but there are {machines} machines")]
    UnknownMachine {
        /// The machine index that the event names.
        machine: usize,
        /// The number of logs.
        machines: usize,
    },
    /// A race was found at an address below that of the first variable.
    #[error("address {address} has a race, but belongs to no variable")]
    UnknownAddress {
        /// The first address of the segment.
        address: u64,
    },
    /// The addresses of the variables do not ascend.
    #[error("the addresses of the variables are not in ascending order")]
    Unsorted,
    /// The check was stopped, or exceeded its budget.
    #[error("the race detector exceeded its budget")]
    Exhausted,
}

impl From<Exhausted> for Error {
    fn from(_: Exhausted) -> Self {
        Self::Exhausted
    }
}

/// Returns every pair of machines that races for a variable, in ascending order.
///
/// `variables` has the first address of each variable in ascending order; a variable ends where the next one begins.
/// `variables` has the first address of each variable in ascending order; a variable ends where the next one
/// begins. If an acquire or a barrier departure has no matching release or arrivals in the logs, that
/// machine's later events are not checked.
///
/// An access costs O(log n) plus one step for each of its segments and each machine that has used the segment. A lock
/// or barrier event costs O(machines).
pub fn find(logs: &[Log], variables: &[u64], budget: &Budget<'_>) -> Result<Vec<Race>, Error> {
    if !variables.is_sorted() {
        return Err(Error::Unsorted);
    }
    let mut detector = Detector::new(logs, variables, budget)?;
    let mut remaining: Vec<&[Event]> = logs.iter().map(|log| &log.events[..]).collect();
    let mut progressed = true;
    while std::mem::take(&mut progressed) {
        for (machine, events) in remaining.iter_mut().enumerate() {
            while let [event, rest @ ..] = *events
                && detector.step(machine, *event)?
            {
                (*events, progressed) = (rest, true);
            }
        }
    }
    Ok(detector.races.into_iter().collect())
}

/// A vector clock: for each machine, the number of its epochs that happened before the current event.
type Clock = Vec<u64>;

fn join(clock: &mut Clock, other: &Clock) {
    clock.merge(other).expect("every clock has one entry for each machine");
}

struct Machine {
    clock: Clock,
    /// The current epoch, from 0.
    epoch: u64,
    /// The number of barriers at which the machine has arrived.
    barriers: u64,
}

struct Barrier {
    /// The join of the clocks of the machines that have arrived.
    clock: Clock,
    /// The number of machines that have yet to arrive.
    missing: usize,
}

/// The last read or the last write of a segment by one machine.
struct LastAccess {
    machine: u32,
    kind: Access,
    epoch: u64,
}

struct Detector<'a> {
    logs: &'a [Log],
    variables: &'a [u64],
    /// The first address of each segment, in ascending order.
    starts: Vec<u64>,
    segments: Vec<Vec<LastAccess>>,
    machines: Vec<Machine>,
    /// The clock at each release, by machine and epoch.
    releases: FxHashMap<(usize, u64), Clock>,
    barriers: FxHashMap<u64, Barrier>,
    races: BTreeSet<Race>,
    meter: Meter<'a>,
    allocated_bytes: u64,
}

impl<'a> Detector<'a> {
    fn new(logs: &'a [Log], variables: &'a [u64], budget: &'a Budget<'a>) -> Result<Self, Exhausted> {
        let mut starts = variables.to_vec();
        for event in logs.iter().flat_map(|log| &log.events) {
            if let Event::Access { address, bytes, .. } = *event {
                starts.extend([address, address.saturating_add(bytes.into())]);
            }
        }
        starts.sort_unstable();
        starts.dedup();
        starts.shrink_to_fit();
        let mut detector = Self {
            logs,
            variables,
            segments: starts.iter().map(|_| Vec::new()).collect(),
            starts,
            machines: Vec::new(),
            releases: FxHashMap::default(),
            barriers: FxHashMap::default(),
            races: BTreeSet::new(),
            meter: Meter::new(budget),
            allocated_bytes: 0,
        };
        for log in logs {
            detector.allocate(logs.len() * size_of::<u64>())?;
            let (epoch, barriers) = (log.earlier_epochs.into(), log.earlier_barriers.into());
            detector.machines.push(Machine { clock: vec![0; logs.len()], epoch, barriers });
        }
        Ok(detector)
    }

    /// Counts memory against the budget.
    fn allocate(&mut self, bytes: usize) -> Result<(), Exhausted> {
        self.allocated_bytes += bytes as u64;
        self.meter.afford(self.allocated_bytes)
    }

    /// Applies the next event of a machine. Returns `false` if it must wait for an event of another machine.
    fn step(&mut self, machine: usize, event: Event) -> Result<bool, Error> {
        let is_access = matches!(event, Event::Access { .. });
        self.meter.spend(if is_access { 1 } else { self.logs.len() as u64 })?;
        match event {
            Event::Access { kind, address, bytes } => self.access(machine, kind, address, bytes)?,
            Event::Release => {
                let epoch = self.machines[machine].epoch;
                let clock = self.end_epoch(machine);
                self.allocate(size_of_val(&clock[..]))?;
                self.releases.insert((machine, epoch), clock);
            }
            Event::Acquire { machine: from, epoch } => {
                let machines = self.logs.len();
                let log = self.logs.get(from).ok_or(Error::UnknownMachine { machine: from, machines })?;
                let Some(released) = self.releases.get(&(from, epoch)) else {
                    return Ok(epoch < log.earlier_epochs.into());
                };
                join(&mut self.machines[machine].clock, released);
            }
            Event::Arrive => self.arrive(machine)?,
            Event::Depart => {
                let own = &mut self.machines[machine];
                let barrier = self.barriers.get(&own.barriers);
                if barrier.map_or_else(|| missing_at(self.logs, own.barriers), |it| it.missing) > 0 {
                    return Ok(false);
                }
                if let Some(barrier) = barrier {
                    join(&mut own.clock, &barrier.clock);
                }
            }
        }
        Ok(true)
    }

    /// Ends the epoch of a machine, and returns its clock, which now includes that epoch.
    fn end_epoch(&mut self, machine: usize) -> Clock {
        let own = &mut self.machines[machine];
        own.epoch += 1;
        own.clock[machine] = own.epoch;
        own.clock.clone()
    }

    fn arrive(&mut self, machine: usize) -> Result<(), Exhausted> {
        let clock = self.end_epoch(machine);
        self.machines[machine].barriers += 1;
        let number = self.machines[machine].barriers;
        if let Some(barrier) = self.barriers.get_mut(&number) {
            join(&mut barrier.clock, &clock);
            barrier.missing -= 1;
        } else {
            self.allocate(size_of_val(&clock[..]))?;
            self.barriers.insert(number, Barrier { clock, missing: missing_at(self.logs, number) - 1 });
        }
        Ok(())
    }

    fn access(&mut self, machine: usize, kind: Access, address: u64, bytes: u32) -> Result<(), Error> {
        let end = address.saturating_add(bytes.into());
        let mut segment = self.starts.partition_point(|start| *start < address);
        while self.starts[segment] < end {
            self.access_segment(machine, kind, segment)?;
            segment += 1;
        }
        Ok(())
    }

    fn access_segment(&mut self, machine: usize, kind: Access, segment: usize) -> Result<(), Error> {
        let Machine { ref clock, epoch, .. } = self.machines[machine];
        let (address, accesses) = (self.starts[segment], &mut self.segments[segment]);
        let (known_races, mut is_first) = (self.races.len(), true);
        self.meter.spend(accesses.len() as u64 + 1)?;
        for last in accesses.iter_mut() {
            let other = last.machine as usize;
            if other == machine && last.kind == kind {
                (last.epoch, is_first) = (epoch, false);
            }
            let conflicts = other != machine && (kind == Access::Write || last.kind == Access::Write);
            if conflicts && last.epoch >= clock[other] {
                let variable = self.variables.partition_point(|start| *start <= address).checked_sub(1);
                let variable = variable.ok_or(Error::UnknownAddress { address })?;
                let mut accesses = [(other, last.kind), (machine, kind)];
                accesses.sort_unstable();
                self.races.insert(Race { variable, accesses });
            }
        }
        if is_first {
            accesses.push(LastAccess { machine: machine as u32, kind, epoch });
        }
        let new_races = self.races.len() - known_races;
        Ok(self.allocate(usize::from(is_first) * size_of::<LastAccess>() + new_races * size_of::<Race>())?)
    }
}

/// Returns the number of machines that had not yet arrived at barrier number `barrier` (counted from 1) when
/// their logs began.
fn missing_at(logs: &[Log], barrier: u64) -> usize {
    logs.iter().filter(|log| u64::from(log.earlier_barriers) < barrier).count()
}
