//! Stops a host just before a file operation, so that it can crash there: at a given one, or at a random one.
//!
//! An operation is known by its kind and its path, with `*` for the words that number files. Together with the
//! previous operation, that stands for a place in the program.
use std::collections::BTreeMap;

use distlab_sim::{Rng, Time};

/// The name that stands for the operation before an incarnation's first.
const START: &str = "start";

/// The most places that are counted. A program may name each of its files differently.
const MAX_PLACES: usize = 10_000;

/// An operation, the previous one, and the number of such pairs that pass first. An empty name matches all.
pub type Place = (String, String, usize);

/// The way in which the operation is chosen.
pub enum Aim {
    /// The first that matches.
    At(Place),
    /// The n-th visit of a place, with an n-th of this probability. So rare places get as many crashes as others.
    Random(f64, Rng),
}

#[derive(Default)]
struct Visits {
    count: u64,
    /// The times of those visits that the present aim has let pass.
    passed: Vec<Time>,
    has_stopped: bool,
}

/// The search for the operation at which a host crashes next.
#[derive(Default)]
pub struct CrashPoints {
    aim: Option<Aim>,
    /// The first and last times of the cluster at which the host may stop.
    windows: Vec<(Time, Time)>,
    previous: String,
    visits: BTreeMap<(String, String), Visits>,
    is_stopped: bool,
    /// The time of the cluster at which the host first changed or synced a file.
    pub first_operation: Option<Time>,
    /// The time of a stop whose crash is not scheduled yet, and the place that selects it from that time on.
    pub stop: Option<(Time, Place)>,
}

/// Replaces the words that have digits, and the random names of Python's temporary files, with `*`.
fn generalized(name: &str) -> String {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let mut general = String::with_capacity(name.len());
    for piece in name.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let varies =
            word.bytes().any(|byte| byte.is_ascii_digit()) || (word.starts_with("tmp") && word.len() == 11);
        general.extend([if varies { "*" } else { word }, &piece[word.len()..]]);
    }
    general
}

fn matches(pattern: &str, operation: &str) -> bool {
    pattern.is_empty() || operation.split(' ').next() == Some(pattern) || generalized(pattern) == operation
}

impl CrashPoints {
    /// Replaces the aim. It ends with the first stop.
    pub fn aim(&mut self, windows: Vec<(Time, Time)>, aim: Aim) {
        (self.windows, self.aim) = (windows, Some(aim));
        self.visits.values_mut().for_each(|visits| visits.passed.clear());
    }

    /// Returns each operation since the first aim, and whether the host has stopped at it.
    pub fn watched(&self) -> BTreeMap<String, bool> {
        let mut watched = BTreeMap::new();
        for ((operation, _), visits) in &self.visits {
            *watched.entry(operation.clone()).or_default() |= visits.has_stopped;
        }
        watched
    }

    pub(super) fn boot(&mut self) {
        (self.previous, self.is_stopped) = (START.into(), false);
    }

    /// Returns `true` if an operation must not take place, because the host stops at it or has stopped before.
    pub(super) fn stops(&mut self, time: Time, name: impl FnOnce() -> String) -> bool {
        self.first_operation.get_or_insert(time);
        let (Some(aim), false) = (&mut self.aim, self.is_stopped) else {
            self.previous.clear();
            return self.is_stopped;
        };
        let name = name();
        let previous = std::mem::replace(&mut self.previous, name.clone());
        let (place, mut uncounted) = ((generalized(&name), generalized(&previous)), Visits::default());
        let is_match = match aim {
            Aim::At((before, after, _)) => matches(before, &place.0) && matches(after, &place.1),
            Aim::Random(..) => self.visits.len() < MAX_PLACES || self.visits.contains_key(&place),
        };
        let visits = match self.visits.len() {
            ..MAX_PLACES => self.visits.entry(place).or_default(),
            _ => self.visits.get_mut(&place).unwrap_or(&mut uncounted),
        };
        visits.count += 1;
        if !is_match || !self.windows.iter().any(|&(first, last)| (first..=last).contains(&time)) {
            return false;
        }
        self.is_stopped = match aim {
            Aim::At((_, _, skip)) => std::mem::replace(skip, skip.saturating_sub(1)) == 0,
            Aim::Random(probability, rng) => rng.unit() * (visits.count as f64) < *probability,
        };
        if self.is_stopped {
            let skip = visits.passed.iter().filter(|&&passed| passed >= time).count();
            (visits.has_stopped, self.stop) = (true, Some((time, (name, previous, skip))));
            self.windows.clear();
        }
        visits.passed.push(time);
        self.is_stopped
    }
}
