//! Tells the ports that a run may hold itself, where Linux's rules apply, from those that only earlier runs can hold.
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::accesses::port;
use crate::tracee::Call;

/// The lowest port that Linux chooses by default.
const FIRST_EPHEMERAL: u16 = 32768;

#[derive(Default)]
pub struct Ports {
    /// The link in `/proc` of the socket that was bound to each port, and its target at that time.
    bound: BTreeMap<u16, (PathBuf, Option<PathBuf>)>,
    connected: BTreeSet<u16>,
    has_ephemeral: bool,
}

impl Ports {
    /// Records a `bind`. Returns `true` if no socket or connection of this run holds its port.
    pub fn bind(&mut self, call: &Call) -> bool {
        let Some(port) = port(call) else { return false };
        self.has_ephemeral |= port == 0;
        let is_own = match self.bound.get(&port) {
            Some((link, socket)) => self.connected.contains(&port) || link.read_link().ok() == *socket,
            None => port == 0 || (self.has_ephemeral && port >= FIRST_EPHEMERAL),
        };
        if !is_own {
            let link = PathBuf::from(format!("/proc/{}/fd/{}", call.process, call.arguments()[0] as i32));
            let socket = link.read_link().ok();
            self.bound.insert(port, (link, socket));
        }
        !is_own
    }

    /// Records a `connect`.
    pub fn connect(&mut self, call: &Call) {
        self.connected.extend(port(call).filter(|port| self.bound.contains_key(port)));
    }
}
