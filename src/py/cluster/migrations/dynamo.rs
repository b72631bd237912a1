//! Upgrades the writes of Dynamo servers, in the undo logs of saved worlds and in the logs of live nodes.
use distlab_protocols::migrations::dynamo::{upgrade_logged, upgrade_undo_log};
use distlab_protocols::{AnyDisk, AnyWrite, dynamo};
use distlab_sim::World;

use crate::actor::{Actor, Disk, Write};

fn of_dynamo(write: &mut Write) -> Option<&mut dynamo::Write> {
    if let Write::Builtin(AnyWrite::Dynamo(write)) = write { Some(write) } else { None }
}

/// Upgrades the undo records of all unsynced writes.
pub fn upgrade_undo_logs(world: &mut World<Actor>) {
    for (disk, records) in world.undo_logs() {
        if let Disk::Builtin(AnyDisk::Dynamo(disk)) = disk {
            upgrade_undo_log(disk, records.rev().filter_map(of_dynamo));
        }
    }
}

/// Returns the writes that have the effect of one in the log of a live node.
pub fn logged_writes(mut write: Write) -> impl Iterator<Item = Write> {
    let following = of_dynamo(&mut write).map(upgrade_logged).unwrap_or_default();
    [write].into_iter().chain(following.into_iter().map(|write| Write::Builtin(AnyWrite::Dynamo(write))))
}
