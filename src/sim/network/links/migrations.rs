//! Reads the links of early versions, which stored a row for each sender, up to its last receiver.
use distlab_data::{Deserialize, Serialize};

use super::{Link, Links};
use crate::random::rng::Rng;
use crate::{NodeId, Time};

/// The rows of a file. New files have none.
pub(super) type Rows = Vec<Vec<DenseLink>>;

#[derive(Serialize, Deserialize)]
pub(super) struct DenseLink {
    rng: Rng,
    blocked: bool,
    free_at: Time,
    last_arrival: Time,
}

/// Adds the cuts of `rows` to `links`, and those of their links that have been used.
pub(super) fn migrate(links: &mut Links, rows: Rows) {
    for (from, row) in (0..).map(NodeId).zip(rows) {
        for (to, DenseLink { rng, blocked, free_at, last_arrival }) in (0..).map(NodeId).zip(row) {
            links.cut.set(from, to, blocked);
            let link = Link { rng, free_at, last_arrival };
            if link != Link::new(links.seed, from, to) {
                links.used.entry((from, to)).or_insert(link);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Fate, Network, Saved, Transfer};
    use super::*;

    #[test]
    fn rows_give_their_cuts_and_their_used_links() {
        let (a, b) = (NodeId(0), NodeId(1));
        let dense =
            |Link { rng, free_at, last_arrival }, blocked| DenseLink { rng, blocked, free_at, last_arrival };
        let mut drawn = Link::new(7, b, a);
        drawn.rng.next_u64();
        let rows = vec![vec![], vec![dense(drawn.clone(), false), dense(Link::new(7, b, b), true)]];
        let mut read = Links::from(Saved { rows, ..Links::new(Network::default(), 7).into() });
        assert_eq!(read.cuts(), [(b, b)]);
        assert_eq!(Saved::from(read.clone()).used, [(b, a, drawn)]);
        assert!(matches!(read.send(Transfer::at(0), b, b, 0), Fate::Cut));
    }
}
