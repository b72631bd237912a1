//! Persistent state: a replica's view, votes and stable checkpoint, so that it cannot contradict itself after
//! a crash.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Storage};

use super::message::{Certificate, Proposal, Stable};

/// The disk of a node. A client uses only `lives`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The node's incarnation: the number of times that it has started.
    pub lives: u32,
    /// The current view, or the view to which the replica is changing.
    pub view: View,
    /// The log entries after the stable checkpoint, by sequence number.
    pub slots: SortedMap<u64, Slot>,
    /// The stable checkpoint: the latest one that a quorum has confirmed.
    pub stable: Arc<Stable>,
}

/// A view number, and whether the view is active.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct View {
    /// The view number.
    pub number: u32,
    /// `true` if the view is active, and `false` while the replica waits for its new-view message.
    pub begun: bool,
}

impl Default for View {
    /// Returns view 0, which is active without a view change.
    fn default() -> Self {
        Self { number: 0, begun: true }
    }
}

/// A replica's log entry for one sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Slot {
    /// The view of the latest accepted pre-prepare.
    pub view: u32,
    /// The proposal in that pre-prepare.
    #[serde(default)]
    pub proposal: Proposal,
    /// The prepared certificate from the highest view, if any.
    pub prepared: Option<Certificate>,
    /// The commit certificate, once the request is committed.
    pub committed: Option<Certificate>,
}

/// A write to the disk, which replaces one value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Stores the incarnation.
    Lives(u32),
    /// Stores the view.
    View(View),
    /// Stores or removes the log entry for a sequence number.
    Slot(u64, Option<Box<Slot>>),
    /// Stores the stable checkpoint.
    Stable(Arc<Stable>),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Lives(new) => Write::Lives(std::mem::replace(&mut self.lives, new)),
            Write::View(new) => Write::View(std::mem::replace(&mut self.view, new)),
            Write::Stable(new) => Write::Stable(std::mem::replace(&mut self.stable, new)),
            Write::Slot(number, new) => {
                let old = self.slots.set(number, new.map(|slot| *slot));
                Write::Slot(number, old.map(Box::new))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_write_can_be_undone() {
        let slot = |view| Some(Box::new(Slot { view, proposal: None, prepared: None, committed: None }));
        let stable = Arc::new(Stable { number: 7, ..Stable::default() });
        let writes = [
            Write::Lives(1),
            Write::Slot(1, slot(0)),
            Write::Slot(1, slot(3)),
            Write::View(View { number: 3, begun: false }),
            Write::Stable(stable),
            Write::Slot(1, None),
        ];
        let (mut disk, mut undo) = (Disk::default(), Vec::new());
        for write in writes {
            undo.push((disk.clone(), disk.apply(write)));
        }
        while let Some((before, inverse)) = undo.pop() {
            disk.apply(inverse);
            assert_eq!(disk, before);
        }
    }
}
