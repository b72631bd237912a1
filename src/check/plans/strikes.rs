//! Which repair belongs to which fault.
use std::collections::{BTreeMap, BTreeSet};

use distlab_sim::{Fault, How, Probability, Time};

use crate::plans::Plan;

/// A fault with its repair: the two come and go together.
#[derive(Clone, Debug, PartialEq)]
pub struct Strike {
    /// When it happens.
    pub at: Time,
    /// What happens.
    pub fault: Fault,
    /// When and how it ends, if it does.
    pub repair: Option<(Time, Fault)>,
    /// Their places in the plan: what comes first at one instant.
    pub(crate) places: (usize, usize),
}

impl Strike {
    /// The places in the plan of the fault and of its repair.
    pub fn places(&self) -> (usize, Option<usize>) {
        (self.places.0, self.repair.as_ref().map(|_| self.places.1))
    }
}

/// Whether `later` ends what `fault` began.
pub fn ends(later: &Fault, fault: &Fault) -> bool {
    repair_keys(fault).contains(&repair_key(later))
}

/// Returns a key that is equal for repairs with the same effect. Faults hold floats, so they cannot be keys themselves.
pub(crate) fn repair_key(repair: &Fault) -> String {
    let canonical = match repair.clone() {
        Fault::Mend { from, to, oneway: false } => {
            Fault::Mend { from: from.min(to), to: from.max(to), oneway: false }
        }
        Fault::Lie { node, how: How::Truth, peer, kind, .. } => {
            Fault::Lie { node, how: How::Truth, peer, kind, rate: Probability::ALWAYS }
        }
        Fault::ClockWander { node, step_ppb: 0, .. } => {
            Fault::ClockWander { node, every: 0, step_ppb: 0, most_ppb: 0 }
        }
        other => other,
    };
    format!("{canonical:?}")
}

/// Returns the keys of all repairs that end `fault`.
fn repair_keys(fault: &Fault) -> Vec<String> {
    let mut repairs = Vec::from_iter(fault.repair());
    if let Fault::Cut { from, to, .. } = *fault {
        repairs.extend([Fault::Mend { from, to, oneway: false }, Fault::Heal]);
    }
    repairs.iter().map(repair_key).collect()
}

/// Returns the faults of a plan, each with the first repair after it that no other fault has taken.
///
/// If none is left, a fault shares the next repair that ends it: one `Heal` ends all cuts, and one `Recover` ends two
/// crashes of a node. Clock jumps add up and a role may move to another node, so their repairs are not shared.
pub fn strikes(plan: &[(Time, Fault)]) -> Vec<Strike> {
    let keys: Vec<String> = plan.iter().map(|(_, fault)| repair_key(fault)).collect();
    let mut all: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
    for (place, key) in keys.iter().enumerate() {
        all.entry(key).or_default().insert(place);
    }
    let mut free = all.clone();
    let mut taken = vec![false; plan.len()];
    let mut found: Vec<Strike> = Vec::new();
    for (place, (at, fault)) in plan.iter().enumerate() {
        if taken[place] {
            continue;
        }
        let wanted = repair_keys(fault);
        let next = |index: &BTreeMap<&str, BTreeSet<usize>>| {
            wanted.iter().filter_map(|key| index.get(key.as_str())?.range(place + 1..).next().copied()).min()
        };
        let is_shared = |it: &usize| !matches!(plan[*it].1, Fault::ClockJump { .. } | Fault::Whoever { .. });
        let repair = next(&free).or_else(|| next(&all).filter(is_shared));
        if let Some(repair) = repair {
            taken[repair] = true;
            free.entry(&keys[repair]).or_default().remove(&repair);
        }
        found.push(Strike {
            at: *at,
            fault: fault.clone(),
            repair: repair.map(|it| plan[it].clone()),
            places: (place, repair.unwrap_or(place)),
        });
    }
    found
}

/// The plan that some strikes make.
pub(crate) fn plan<'a>(strikes: impl IntoIterator<Item = &'a Strike>) -> Plan {
    let mut placed: Vec<(Time, usize, &Fault)> = Vec::new();
    for strike in strikes {
        placed.push((strike.at, strike.places.0, &strike.fault));
        placed.extend(strike.repair.as_ref().map(|(at, fault)| (*at, strike.places.1, fault)));
    }
    placed.sort_by_key(|(at, place, _)| (*at, *place));
    placed.dedup_by_key(|(at, place, _)| (*at, *place)); // a repair that several share
    placed.into_iter().map(|(at, _, fault)| (at, fault.clone())).collect()
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Distribution, Hazard, Nemesis, NodeId, Probability, Scope, Strike as Kind, Weather};

    use super::*;

    const SECOND: Time = 1_000_000_000;

    fn p(p: f64) -> Probability {
        p.try_into().unwrap()
    }

    fn kinds() -> Vec<Kind> {
        let weather = Weather { loss: p(0.3), ..Weather::default() };
        vec![
            Kind::Crash { torn: p(0.5) },
            Kind::Wipe,
            Kind::ProcessCrash,
            Kind::Pause,
            Kind::Slow { factor: 10.0, extra: 5 },
            Kind::Omit { send: p(0.5), receive: p(0.1) },
            Kind::Isolate,
            Kind::ClockJump { most: 1_000_000_000 },
            Kind::ClockDrift { most_ppb: 1_000_000 },
            Kind::ClockFreeze,
            Kind::DiskLie { probability: p(0.5) },
            Kind::DiskSlow { factor: 100.0, extra: 0 },
            Kind::DiskFull,
            Kind::Cut { oneway: false },
            Kind::Cut { oneway: true },
            Kind::Weather(weather.clone()),
            Kind::Storm(weather),
            Kind::Partition,
            Kind::Ring,
            Kind::Bridge,
        ]
    }

    /// Whatever a nemesis plans falls into faults with their repairs, and these make the same plan again.
    #[test]
    fn every_fault_of_a_nemesis_finds_its_repair() {
        let nodes: Vec<NodeId> = (0..5).map(NodeId).collect();
        let hazard = |strike| Hazard {
            strike,
            scope: Scope::Any,
            every: Distribution::Exponential { mean: 2 * SECOND },
            lasts: Distribution::Exponential { mean: SECOND },
            role: None,
        };
        let hazards: Vec<Hazard> = kinds().into_iter().map(hazard).collect();
        for seed in 0..100 {
            for hazards in hazards.iter().map(|it| vec![it.clone()]).chain([hazards.clone()]) {
                let nemesis = Nemesis { hazards, until: 30 * SECOND, ..Nemesis::default() };
                let all = nemesis.plan(seed, &nodes).unwrap();
                let found = strikes(&all);
                assert_eq!(found.len() * 2, all.len(), "{all:?}");
                assert!(found.iter().all(|it| it.repair.is_some()));
                assert_eq!(plan(&found), all);
            }
        }
    }

    #[test]
    fn cuts_that_heal_together_share_their_repair() {
        let isolate = |node| Fault::Isolate { node: NodeId(node) };
        let all = vec![(1, isolate(0)), (2, isolate(1)), (3, Fault::Heal)];
        let found = strikes(&all);
        assert_eq!(found.len(), 2);
        assert_eq!(plan(&found), all);
        assert_eq!(plan(&found[..1]), [(1, isolate(0)), (3, Fault::Heal)]);
    }

    #[test]
    fn what_nothing_ends_and_what_ends_nothing_stand_alone() {
        let [crash, recover] = [Fault::crash(NodeId(0)), Fault::Recover { node: NodeId(1) }];
        let found = strikes(&[(1, crash), (2, recover)]);
        assert!(found.len() == 2 && found.iter().all(|it| it.repair.is_none()));
    }
}
