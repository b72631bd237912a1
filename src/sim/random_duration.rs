//! A distribution of durations that can be part of a node's state.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

use super::distribution::Distribution;
use super::invalid::Invalid;

/// A validated [`Distribution`], for use with [`Cx::draw`](crate::Cx::draw). A distribution holds floating-point
/// numbers, so this type compares and hashes its serialized form.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Distribution", into = "Distribution")]
pub struct RandomDuration(Arc<(Distribution, Vec<u8>)>);

impl RandomDuration {
    /// Returns the distribution, which a [`Backend`](crate::Backend) samples.
    pub fn distribution(&self) -> &Distribution {
        &self.0.0
    }
}

impl TryFrom<Distribution> for RandomDuration {
    type Error = Invalid;

    fn try_from(distribution: Distribution) -> Result<Self, Invalid> {
        distribution.check()?;
        let bytes = postcard::to_extend(&distribution, Vec::new()).expect("distributions are serializable");
        Ok(Self(Arc::new((distribution, bytes))))
    }
}

impl From<RandomDuration> for Distribution {
    fn from(it: RandomDuration) -> Self {
        it.distribution().clone()
    }
}

impl PartialEq for RandomDuration {
    fn eq(&self, other: &Self) -> bool {
        self.0.1 == other.0.1
    }
}
impl Eq for RandomDuration {}
impl PartialOrd for RandomDuration {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for RandomDuration {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.1.cmp(&other.0.1)
    }
}
impl Hash for RandomDuration {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.1.hash(state);
    }
}
