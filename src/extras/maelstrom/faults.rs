//! Maelstrom's nemesis as a fault plan.
//!
//! Faults and repairs alternate, beginning with a fault. Kinds whose repairs would undo each other, such as `kill`
//! and `pause`, take turns on one schedule. The schedules are independent, so their faults can overlap.
use distlab_sim::{
    Distribution, Fault, FaultKind, Hazard, Invalid, Nemesis, NodeId, Probability, Purpose, Rng, Scope, Span,
    Time, Weather,
};

/// The names of the faults that [`plan`] accepts.
pub const KINDS: &[&str] = &[
    "partition",
    "kill",
    "pause",
    "isolate",
    "ring",
    "bridge",
    "cut",
    "oneway_cut",
    "lossy",
    "duplicates",
    "corrupt",
    "omit",
];

const ALLOWED_KINDS: &str =
    "partition, kill, pause, isolate, ring, bridge, cut, oneway_cut, lossy, duplicates, corrupt or omit";

/// The kinds that share each schedule.
const SCHEDULES: [&[&str]; 4] = [
    &["partition", "isolate", "ring", "bridge", "cut", "oneway_cut"],
    &["kill", "pause"],
    &["lossy", "duplicates", "corrupt"],
    &["omit"],
];

/// The maximum number of faults and repairs in a plan.
const MAX_ENTRIES: usize = 200_000;

/// Returns random faults of the given kinds from `start` on, sorted by time and all repaired by `until`.
///
/// The gaps on each schedule are uniform up to twice `interval`. As in Maelstrom, `partition` is accepted for a
/// single node, where there is no link to cut.
///
/// # Errors
/// Returns an error if a kind is unknown or needs more nodes, or if `interval` is too short.
pub fn plan(
    kinds: &[String],
    nodes: &[NodeId],
    interval: Time,
    start: Time,
    until: Time,
    seed: u64,
) -> Result<Vec<(Time, Fault)>, Invalid> {
    kinds.iter().try_for_each(|kind| check_kind(kind, nodes.len()))?;
    let too_short = |allowed| Invalid::new("nemesis_interval", format_args!("{interval} ns"), allowed);
    if interval == 0 {
        return Err(too_short("a positive duration"));
    }
    let gap = Span { min: 1, max: interval.saturating_mul(2) };
    let is_enabled =
        |kind: &&str| kinds.iter().any(|it| it == kind) && (*kind != "partition" || nodes.len() > 1);
    let mut plan = Vec::new();
    for (index, schedule) in SCHEDULES.iter().enumerate() {
        let enabled: Vec<&str> = schedule.iter().copied().filter(is_enabled).collect();
        if enabled.is_empty() {
            continue;
        }
        let mut rng = Rng::stream(seed, Purpose::Nemesis, index as u32, 0);
        let mut turn = rng.below(enabled.len() as u64) as usize;
        let mut at = start;
        while at < until {
            let repaired_at = at.saturating_add(rng.within(gap)).min(until);
            for fault in episode(enabled[turn % enabled.len()], nodes, &mut rng)? {
                plan.extend(fault.repair().map(|repair| (repaired_at, repair)));
                plan.push((at, fault));
            }
            if plan.len() > MAX_ENTRIES {
                return Err(too_short("an interval that gives at most 100,000 faults within the time limit"));
            }
            at = repaired_at.saturating_add(rng.within(gap));
            turn += 1;
        }
    }
    plan.sort_by_key(|(at, _)| *at);
    Ok(plan)
}

fn check_kind(kind: &str, node_count: usize) -> Result<(), Invalid> {
    let (fewest, allowed) = match kind {
        _ if !KINDS.contains(&kind) => return Err(Invalid::new("nemesis", kind, ALLOWED_KINDS)),
        "partition" | "kill" | "pause" => (1, "at least one node for this fault"),
        "ring" => (4, "at least four nodes for this fault"),
        "bridge" => (3, "at least three nodes for this fault"),
        _ => (2, "at least two nodes for this fault"),
    };
    if node_count < fewest {
        return Err(Invalid::new(
            "nemesis",
            format_args!("{kind} with a node count of {node_count}"),
            allowed,
        ));
    }
    Ok(())
}

/// Returns the simultaneous faults of one episode. The probabilities are the defaults of a cluster's hazards.
fn episode(kind: &str, nodes: &[NodeId], rng: &mut Rng) -> Result<Vec<Fault>, Invalid> {
    let probability = |p: f64| Probability::try_from(p).expect("the constants are between 0 and 1");
    let count = nodes.len();
    let strike = match kind {
        "kill" | "pause" => {
            let size = [1, (count - 1) / 2, count / 2 + 1, count][rng.below(4) as usize];
            let fault = |node| match kind {
                "kill" => Fault::Crash { node, lose_unsynced: false, torn: false, corrupt: false },
                _ => Fault::Pause { node },
            };
            let [targets, _] = split(nodes, size, rng);
            return Ok(targets.into_iter().map(fault).collect());
        }
        // A ring of fewer than four nodes would cut no link.
        "partition" if count >= 4 && rng.below(4) == 0 => FaultKind::Ring,
        "partition" | "isolate" => {
            let size = if kind == "isolate" { 1 } else { [1, count / 3, count / 2][rng.below(3) as usize] };
            return Ok(vec![Fault::Partition { groups: split(nodes, size, rng).into() }]);
        }
        "ring" => FaultKind::Ring,
        "bridge" => FaultKind::Bridge,
        "cut" => FaultKind::Cut { oneway: false },
        "oneway_cut" => FaultKind::Cut { oneway: true },
        "lossy" => FaultKind::Storm(Weather { loss: probability(0.2), ..Weather::default() }),
        "duplicates" => FaultKind::Storm(Weather { duplicate: probability(0.2), ..Weather::default() }),
        "corrupt" => FaultKind::Storm(Weather { corrupt: probability(0.2), ..Weather::default() }),
        "omit" => FaultKind::Omit { send: probability(0.3), receive: probability(0.3) },
        _ => unreachable!("{kind} is on no schedule"),
    };
    // The simulator's nemesis selects the targets, in a plan with a single episode from time 1 to 2.
    let tick = Distribution::Constant(1);
    let hazard = Hazard { strike, scope: Scope::Any, every: tick.clone(), lasts: tick, role: None };
    let plan =
        Nemesis { hazards: vec![hazard], until: 2, ..Nemesis::default() }.plan(rng.next_u64(), nodes)?;
    Ok(plan.into_iter().filter(|(at, _)| *at == 1).map(|(_, fault)| fault).collect())
}

/// Returns `size` random nodes, but at least one, and the other nodes.
fn split(nodes: &[NodeId], size: usize, rng: &mut Rng) -> [Vec<NodeId>; 2] {
    let mut others = nodes.to_vec();
    let mut chosen: Vec<_> =
        (0..size.max(1)).map(|_| others.remove(rng.below(others.len() as u64) as usize)).collect();
    chosen.sort_unstable();
    [chosen, others]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn plan_for(
        kinds: &[&str],
        nodes: u32,
        interval: Time,
        seed: u64,
    ) -> Result<Vec<(Time, Fault)>, Invalid> {
        let kinds: Vec<_> = kinds.iter().map(|it| it.to_string()).collect();
        plan(&kinds, &(0..nodes).map(NodeId).collect::<Vec<_>>(), interval, 50, 1_000_000, seed)
    }

    #[test]
    fn faults_begin_at_the_start_and_each_has_its_own_repair() {
        assert_eq!(ALLOWED_KINDS.replace(" or", ","), KINDS.join(", "));
        for kinds in KINDS.chunks(1).chain([KINDS]) {
            let [plan, same, other] = [1, 1, 2].map(|seed| plan_for(kinds, 5, 10_000, seed).unwrap());
            assert!(plan == same && plan != other);
            assert!(
                plan[0].0 == 50 && plan.is_sorted_by_key(|it| it.0) && plan.last().unwrap().0 <= 1_000_000
            );
            let mut due = Vec::new();
            for (_, fault) in plan {
                if let Some(repair) = fault.repair() {
                    assert!(!due.contains(&repair), "{kinds:?}");
                    due.push(repair);
                } else {
                    due.remove(due.iter().position(|it| *it == fault).unwrap());
                }
            }
            assert_eq!(due, []);
        }
    }

    #[test]
    fn every_partition_cuts_a_link() {
        let mut rng = Rng::stream(1, Purpose::Nemesis, 0, 0);
        for count in (2..10).cycle().take(400) {
            let nodes: Vec<_> = (0..count).map(NodeId).collect();
            match &episode("partition", &nodes, &mut rng).unwrap()[0] {
                Fault::Partition { groups } => assert!(!groups[0].is_empty() && !groups[1].is_empty()),
                fault => assert!(matches!(fault, Fault::Cut { .. })),
            }
        }
        assert_eq!(plan_for(&["partition"], 1, 1000, 1).unwrap(), []);
    }

    #[test]
    fn kills_hit_one_node_a_minority_a_majority_or_all_at_the_mean_interval() {
        let plan = plan_for(&["kill"], 6, 1000, 1).unwrap();
        let sizes: Vec<_> = plan.chunk_by(|a, b| a.0 == b.0).map(<[_]>::len).collect();
        assert!((930..1070).contains(&sizes.len()));
        assert_eq!(BTreeSet::from_iter(sizes), [1, 2, 4, 6].into());
    }

    #[test]
    fn invalid_parameters_are_named() {
        for (kind, interval, parameter) in [
            ("kil", 1000, "nemesis"),
            ("ring", 1000, "nemesis"),
            ("kill", 0, "nemesis_interval"),
            ("kill", 1, "nemesis_interval"),
        ] {
            assert_eq!(plan_for(&[kind], 3, interval, 1).unwrap_err().parameter, parameter);
        }
        assert!(plan_for(KINDS, 4, Time::MAX, 1).is_ok());
    }
}
