//! Measures a node's round trips, syncs and CPU time, for calibration.
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use distlab_sim::Time;
use nix::time::ClockId;

use super::network::Network;
use crate::cluster::control::{Measurements, Report};
use crate::links::{OWNER, PeerId};
use crate::storage;

/// The interval between two pings of a node, in nanoseconds.
const PING_INTERVAL: Time = 1_000_000;

/// A measurement in progress: pings in its first half, and syncs in its second.
struct Run {
    results: Measurements,
    half: Time,
    pings_until: Time,
    next_ping: Time,
    pings: usize,
    syncs: Option<JoinHandle<Result<Vec<Time>, storage::Error>>>,
}

pub(super) struct Probe {
    /// The number of inputs handled, except during earlier measurements.
    pub inputs: u64,
    /// The CPU time of the start and of earlier measurements.
    excluded_cpu: Time,
    folder: PathBuf,
    run: Option<Run>,
}

fn thread_cpu_time() -> Time {
    ClockId::CLOCK_THREAD_CPUTIME_ID.now().map_or(0, |it| Duration::from(it).as_nanos() as Time)
}

impl Probe {
    pub fn new(folder: &Path) -> Self {
        Self { inputs: 0, excluded_cpu: 0, folder: folder.into(), run: None }
    }

    /// Excludes the CPU time so far from the results.
    pub fn reset_cpu(&mut self) {
        self.excluded_cpu = thread_cpu_time();
    }

    /// Starts a measurement, unless one is in progress.
    pub fn start(&mut self, network: &Network, duration: Time) {
        let peers = network.running_peers().filter(|it| *it > network.id.0).chain([OWNER]);
        let results = Measurements {
            round_trips: peers.map(|it| (it, Vec::new())).collect(),
            cpu: thread_cpu_time().saturating_sub(self.excluded_cpu),
            inputs: self.inputs,
            ..Measurements::default()
        };
        let (now, half) = (network.now(), duration / 2);
        self.run.get_or_insert(Run {
            results,
            half,
            pings_until: now + half,
            next_ping: now,
            pings: 0,
            syncs: None,
        });
    }

    pub fn record_round_trip(&mut self, peer: PeerId, duration: Time) {
        let all = self.run.iter_mut().flat_map(|it| &mut it.results.round_trips);
        all.filter(|it| it.0 == peer).for_each(|it| it.1.push(duration));
    }

    pub fn next_due(&self) -> Option<Time> {
        self.run.as_ref().filter(|it| it.syncs.is_none()).map(|it| it.next_ping)
    }

    /// Continues the measurement, and reports it once it is complete.
    pub fn poll(&mut self, network: &mut Network) {
        let Some(run) = &mut self.run else { return };
        let now = network.now();
        if now < run.pings_until {
            if now >= run.next_ping {
                network.ping(run.results.round_trips[run.pings % run.results.round_trips.len()].0);
                (run.pings, run.next_ping) = (run.pings + 1, now + PING_INTERVAL);
            }
        } else if run.syncs.is_none() {
            let folder = self.folder.clone();
            let [delay, duration] = [network.conditions.sync_delay, run.half].map(Duration::from_nanos);
            run.syncs = Some(thread::spawn(move || storage::sync_probe(&folder, delay, duration)));
        } else if let Some(thread) = run.syncs.take_if(|it| it.is_finished()) {
            let mut results = std::mem::take(&mut run.results);
            match thread.join().expect("the probe does not panic") {
                Ok(syncs) => results.syncs = syncs,
                Err(error) => results.error = Some(error.to_string()),
            }
            self.excluded_cpu = thread_cpu_time().saturating_sub(results.cpu);
            (self.inputs, self.run) = (results.inputs, None);
            let slowdown = network.conditions.input_delay.saturating_mul(results.inputs);
            results.cpu = results.cpu.saturating_add(slowdown);
            network.report(&Report::Measured(results));
        }
    }
}
