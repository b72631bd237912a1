//! Tests of the model of a world that read its private state. The others are in `tests/rust/model_checking/`.
#![allow(dead_code)] // those use other parts of the shared modules
mod chaos;
mod equivalence;
mod pings;
mod support;
mod symmetry;

use std::collections::BTreeMap;

use distlab_sim::{Config, DiskModel, Distribution, Network};
use support::*;

use super::*;
