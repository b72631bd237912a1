//! How servers hang together: who hands requests on to whom, and whose word is the answer.
use distlab_components::configuration::{Configuration, Member};
use distlab_sim::NodeId;

use crate::configuration::Scheme;

/// A server's place in a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// Where it stands among those who serve; none: it joins.
    pub at: Option<usize>,
    /// Who hands requests on to it.
    pub above: Option<NodeId>,
    /// To whom it hands them on, and whether they only join.
    pub below: Vec<(Member, bool)>,
}

impl Place {
    /// Where a member stands; none if it does not belong.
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

    /// Of nodes 0 to 2 that serve and 3 and 4 that join: who stands above each, and who below.
    fn places(scheme: Scheme) -> Vec<(Option<u32>, Vec<u32>)> {
        let config = Configuration {
            epoch: 1,
            serving: [0, 1, 2].map(member).to_vec(),
            joining: [3, 4].map(member).to_vec(),
        };
        let place = |node| Place::of(member(node), scheme, &config).unwrap();
        let below = |it: &Place| it.below.iter().map(|(it, _)| it.node.0).collect();
        (0..5).map(place).map(|it| (it.above.map(|it| it.0), below(&it))).collect()
    }

    #[test]
    fn a_primary_has_all_below_it_and_a_server_of_a_chain_the_next() {
        let star = [
            (None, vec![1, 2, 3, 4]),
            (Some(0), vec![]),
            (Some(0), vec![]),
            (Some(0), vec![]),
            (Some(0), vec![]),
        ];
        assert_eq!(places(Scheme::PrimaryBackup), star);
        assert_eq!(places(Scheme::Active), star);
        let line =
            [(None, vec![1]), (Some(0), vec![2]), (Some(1), vec![3]), (Some(2), vec![]), (None, vec![])];
        assert_eq!(places(Scheme::Chain), line);
    }

    #[test]
    fn an_earlier_life_does_not_belong() {
        let config = Configuration { epoch: 1, serving: vec![member(0)], joining: vec![] };
        let again = Member { node: NodeId(0), incarnation: 2 };
        assert_eq!(Place::of(again, Scheme::Chain, &config), None);
    }
}
