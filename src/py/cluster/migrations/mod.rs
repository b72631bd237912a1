//! Upgrades the worlds that earlier versions have saved. Saves, pickles and counterexamples all open through
//! [`load`], so other code sees only current worlds.
//!
//! A new field needs no step here if its default is right for old worlds. A step that needs private access belongs in
//! a module `migrations` of the crate concerned, and is called from [`migrate`].
pub mod dynamo;

use std::hash::Hasher;

use distlab_data::file::{self, OpenError, Version};
use distlab_protocols::AnyNode;
use distlab_protocols::load_balancer::migrations as pools;
use distlab_py_convert::errors::class::SaveFileError;
use distlab_py_convert::plain::Plain;
use distlab_py_convert::saved;
use distlab_sim::{Fingerprint, World};
use pyo3::prelude::*;
use serde::de::DeserializeOwned;

use crate::actor::Actor;
use crate::world::save::{KIND, Opened};

/// The header of files in format 1, which hold a world without notes.
const FORMAT_1: &[u8] = b"distlab world\n0.1.0\n";

/// Reads a saved cluster of any version.
pub fn load(bytes: &[u8]) -> PyResult<Opened> {
    let (mut opened, version) = match bytes.strip_prefix(FORMAT_1) {
        Some(rest) => (Opened { world: read_format_1(rest)?, notes: Plain::default() }, [0, 1, 0]),
        None => (read(KIND, bytes)?, file::version(bytes).unwrap_or_default()),
    };
    migrate(&mut opened.world, version);
    Ok(opened)
}

/// Reads a file that may hold messages, calls or nodes. Those that the current types cannot read are upgraded first.
pub fn read<T: DeserializeOwned>(kind: &str, bytes: &[u8]) -> PyResult<T> {
    let mut body = saved::body(kind, bytes)?;
    if file::version(bytes).unwrap_or_default() < [0, 9, 0] {
        body = pools::migrate_body(&body).map_err(|error| saved::unreadable(kind, &error))?.unwrap_or(body);
    }
    saved::load_body(kind, bytes, &body)
}

/// Upgrades a world that `version` has saved.
fn migrate(world: &mut World<Actor>, version: Version) {
    if version < [0, 9, 0] {
        let nodes = world.nodes().len() as u32;
        world.migrate_states(|actor| migrate_actor(actor, nodes));
        dynamo::upgrade_undo_logs(world);
        let is_of_pool = |actor: &Actor| matches!(actor.core(), Actor::Builtin(AnyNode::LoadBalancer(_)));
        world.migrate_traces(is_of_pool, pools::migrate_trace);
        world.migrate();
    }
}

/// Upgrades the state of one of the `nodes` nodes of a world.
fn migrate_actor(actor: &mut Actor, nodes: u32) {
    match actor {
        Actor::Snapshot(recorder) => migrate_actor(&mut recorder.inner, nodes),
        Actor::Builtin(AnyNode::Rpc(node)) => node.caller.split_shared_budget(nodes),
        _ => {}
    }
}

/// Reads what follows the header in format 1: a checksum, and a body without names.
fn read_format_1(rest: &[u8]) -> PyResult<World<Actor>> {
    let damaged = || SaveFileError::new_err(OpenError::Damaged(KIND.to_owned()).to_string());
    let (sum, body) = rest.split_first_chunk::<8>().ok_or_else(damaged)?;
    let mut hasher = Fingerprint::new(body.len() as u64);
    hasher.write(body);
    if *sum != hasher.finish().to_le_bytes() {
        return Err(damaged());
    }
    saved::read(KIND, &distlab_data::migrations::with_names(KIND, body).map_err(|_| damaged())?)
}
