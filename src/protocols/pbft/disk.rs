//! What survives a crash: what a replica has agreed to, so that it does not agree to something else afterwards.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Storage};

use super::message::{Certificate, Proposal, Stable};

/// A node's disk; a client only counts its lives.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// How often it has come up.
    pub lives: u32,
    /// The latest view that it works in or wants.
    pub view: View,
    /// What has a number after the last checkpoint.
    pub slots: SortedMap<u64, Slot>,
    /// The last checkpoint that enough others share.
    pub stable: Arc<Stable>,
}

/// A view, and whether it has begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct View {
    /// Its number.
    pub number: u32,
    /// Whether there is a primary; otherwise the replica waits for it to say so.
    pub begun: bool,
}

impl Default for View {
    /// The first, which begins by itself.
    fn default() -> Self {
        Self { number: 0, begun: true }
    }
}

/// What a replica knows about a number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Slot {
    /// In which view something was proposed last.
    pub view: u32,
    /// What.
    #[serde(default)]
    pub proposal: Proposal,
    /// On what enough others have agreed last, as far as it knows.
    pub prepared: Option<Certificate>,
    /// What is carried out under this number, once that is certain.
    pub committed: Option<Certificate>,
}

/// A change of a disk: something else in the place of what was there.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// How often the node has come up.
    Lives(u32),
    /// The view.
    View(View),
    /// What belongs to a number.
    Slot(u64, Option<Box<Slot>>),
    /// The last checkpoint.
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
                let old = match new {
                    Some(slot) => self.slots.insert(number, *slot),
                    None => self.slots.remove(&number),
                };
                Write::Slot(number, old.map(Box::new))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_write_can_be_taken_back() {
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
