//! The replication topology: each server's upstream and downstream neighbors in a configuration.
use distlab_components::configuration::{Configuration, Member};
use distlab_sim::NodeId;

use crate::configuration::Scheme;

/// A server's position in the topology.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Position {
    /// The index among the serving members, or `None` for a joining server.
    pub at: Option<usize>,
    /// The upstream server, which forwards requests to this one.
    pub above: Option<NodeId>,
    /// The downstream servers, each with whether it is still joining.
    pub below: Vec<(Member, bool)>,
}

impl Position {
    /// Returns the position of `member`, or `None` if it is not in the configuration.
    pub fn of(member: Member, scheme: Scheme, config: &Configuration) -> Option<Self> {
        let Configuration { serving, joining, .. } = config;
        let find = |members: &[Member]| members.iter().position(|it| *it == member);
        let (at, joins) = (find(serving), find(joining));
        if at.is_none() && joins.is_none() {
            return None;
        }
        let node = |at: usize| serving.get(at).map(|it| it.node);
        let newcomers = joining.iter().map(|it| (*it, true));
        let (above, below) = match (scheme, at) {
            (Scheme::Chain, None) if joins == Some(0) => (node(serving.len().wrapping_sub(1)), Vec::new()),
            (Scheme::Chain, None) => (None, Vec::new()),
            (Scheme::Chain, Some(at)) => {
                let next = serving.get(at + 1).map(|it| (*it, false)).or_else(|| newcomers.clone().next());
                (at.checked_sub(1).and_then(node), next.into_iter().collect())
            }
            (_, Some(0)) => (None, serving[1..].iter().map(|it| (*it, false)).chain(newcomers).collect()),
            (_, _) => (node(0), Vec::new()),
        };
        Some(Self { at, above, below })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u32) -> Member {
        Member { node: NodeId(node), incarnation: 1 }
    }

    /// Returns each node's upstream and downstream neighbors when nodes 0 to 2 serve and nodes 3 and 4 join.
    fn neighbors(scheme: Scheme) -> Vec<(Option<u32>, Vec<u32>)> {
        let config = Configuration {
            epoch: 1,
            serving: [0, 1, 2].map(member).to_vec(),
            joining: [3, 4].map(member).to_vec(),
        };
        let position = |node| Position::of(member(node), scheme, &config).unwrap();
        let below = |it: &Position| it.below.iter().map(|(it, _)| it.node.0).collect();
        (0..5).map(position).map(|it| (it.above.map(|it| it.0), below(&it))).collect()
    }

    #[test]
    fn a_primary_feeds_all_backups_and_a_chain_server_its_successor() {
        let star = [
            (None, vec![1, 2, 3, 4]),
            (Some(0), vec![]),
            (Some(0), vec![]),
            (Some(0), vec![]),
            (Some(0), vec![]),
        ];
        assert_eq!(neighbors(Scheme::PrimaryBackup), star);
        assert_eq!(neighbors(Scheme::Active), star);
        let line =
            [(None, vec![1]), (Some(0), vec![2]), (Some(1), vec![3]), (Some(2), vec![]), (None, vec![])];
        assert_eq!(neighbors(Scheme::Chain), line);
    }

    #[test]
    fn another_incarnation_is_not_a_member() {
        let config = Configuration { epoch: 1, serving: vec![member(0)], joining: vec![] };
        let again = Member { node: NodeId(0), incarnation: 2 };
        assert_eq!(Position::of(again, Scheme::Chain, &config), None);
    }
}
