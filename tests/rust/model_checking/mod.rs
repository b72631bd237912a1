//! Tests the model of a world against the simulator, known state counts and invalid input.
//!
//! They instantiate the simulator and the model checker for many protocols, which would take minutes to optimize
//! as unit tests.
#![allow(dead_code)] // the unit tests use other parts of the shared modules
#[path = "../../../src/check/explore/world/tests/chaos.rs"]
mod chaos;
mod confirmation;
mod counts;
mod invalid_input;
mod paths;
#[path = "../../../src/check/explore/world/tests/pings.rs"]
mod pings;
mod reduction;
#[path = "../../../src/check/explore/world/tests/support.rs"]
mod support;

use std::collections::BTreeMap;

use distlab_check::explore::world::*;
use distlab_check::explore::{Model, Property};
use distlab_sim::{Config, DiskModel, Fingerprint, Network, NodeId, OpId, Protocol, World};
use support::*;
