//! The last-writer-wins register.
use distlab_components::versions::Dot;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, Value};

use crate::crdt::{Config, Mutant};

/// The write with the greatest timestamp.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Register {
    /// The writer's clock reading, and the dot that breaks ties. `None` before the first write.
    pub timestamp: Option<(Reading, Dot)>,
    pub value: Value,
}

impl Register {
    pub fn merge(&mut self, other: &Self, config: &Config) {
        let is_later = match config.breaks(Mutant::IgnoreTies) {
            true => other.timestamp.map(|it| it.0) > self.timestamp.map(|it| it.0),
            false => other.timestamp > self.timestamp,
        };
        if is_later {
            self.clone_from(other);
        }
    }
}
