//! Tests that compare sets of dots with plain sets, and siblings with the true causal history of their
//! writes.
use std::collections::BTreeSet;

use distlab_sim::{Fingerprint, NodeId};
use proptest::prelude::*;

use super::*;

const RULES: [Rule; 3] = [Rule::Dotted, Rule::Vector { limit: None }, Rule::Timestamp];

fn dot(node: u32, count: u32) -> Dot {
    Dot { actor: Actor::new(NodeId(node)), count }
}

proptest! {
    #[test]
    fn a_set_of_dots_equals_a_plain_set(script in prop::collection::vec((0u32..3, 1u32..9, any::<bool>()), 0..40)) {
        let (mut seen, mut truth, mut other) = (DotSet::default(), BTreeSet::new(), DotSet::default());
        for (node, count, directly) in script {
            let set = if directly { &mut seen } else { &mut other };
            *set = set.with(None, dot(node, count));
            truth.insert(dot(node, count));
        }
        let mut both = other.clone();
        both.join(&seen);
        prop_assert!(both.has_all(&seen) && both.has_all(&other));
        seen.join(&other);
        prop_assert_eq!(&seen, &both);
        for node in 0..4 {
            (0..10).for_each(|count| assert_eq!(seen.has(dot(node, count)), truth.contains(&dot(node, count))));
            let last = truth.iter().filter(|it| it.actor.node.0 == node).map(|it| it.count).max();
            prop_assert_eq!(seen.last(dot(node, 1).actor), last.unwrap_or(0));
        }
        // Runs neither touch nor overlap.
        let apart = |it: &[Run]| it[0].actor != it[1].actor || it[0].last + 1 < it[1].first;
        prop_assert!(seen.runs().windows(2).all(apart));
    }
}

/// Generates runs of all lengths for three servers and a client, some of them near `u32::MAX`.
fn runs() -> impl Strategy<Value = Vec<Run>> {
    let first = prop_oneof![20 => 1u32..3_000, 1 => u32::MAX - 200..=u32::MAX];
    let length = prop_oneof![20 => 0u32..3, 2 => 0u32..300, 1 => Just(u32::MAX)];
    let run = (0u32..4, first, length).prop_map(|(node, first, length)| {
        let actor = if node == 3 { request(9, 1).actor } else { dot(node, 1).actor };
        Run { actor, first, last: first.saturating_add(length) }
    });
    prop::collection::vec(run, 0..200)
}

fn set_of(runs: &Vec<Run>) -> DotSet {
    distlab_data::read(&distlab_data::write(runs).unwrap()).unwrap()
}

proptest! {
    /// Unions with many runs are tries; a set that is read from a file is a plain list.
    #[test]
    fn a_union_of_many_runs_equals_the_plain_set(parts in prop::collection::vec(runs(), 1..5), count in 1u32..4_000) {
        let (mut seen, mut half) = (DotSet::default(), DotSet::default());
        for (at, part) in parts.iter().enumerate() {
            (if at % 2 == 0 { &mut seen } else { &mut half }).join(&set_of(part));
        }
        seen.join(&half);
        let (seen, mut all) = (seen.with(Some(request(9, count)), dot(1, count)), parts.concat());
        all.extend([request(9, count), dot(1, count)].map(|it| Run { actor: it.actor, first: count, last: count }));
        let plain = set_of(&all);
        prop_assert_eq!((&seen, Fingerprint::of(&seen)), (&plain, Fingerprint::of(&plain)));
        let sets: Vec<DotSet> = parts.iter().map(set_of).collect();
        let at_once = DotSet::union(sets.iter(), [request(9, count), dot(1, count)].into_iter());
        prop_assert_eq!((&at_once, Fingerprint::of(&at_once)), (&plain, Fingerprint::of(&plain)));
        for Run { actor, first, last } in all {
            for count in [first - 1, first, last, last.saturating_add(1)] {
                prop_assert_eq!(seen.has(Dot { actor, count }), plain.has(Dot { actor, count }));
            }
            prop_assert_eq!(seen.last(actor), plain.last(actor));
            prop_assert_eq!(seen.has_only_requests_of(actor.node), plain.has_only_requests_of(actor.node));
        }
    }
}

fn request(client: u32, count: u32) -> Dot {
    Dot { actor: Actor::client(NodeId(client), 1), count }
}

/// Serializes and deserializes a set.
fn round_trip(seen: &DotSet) -> DotSet {
    distlab_data::read(&distlab_data::write(seen).unwrap()).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    /// Usually one client keeps writing through one node, which fills the tail buffer. Other cases are mixed
    /// in.
    #[test]
    fn buffered_writes_equal_the_plain_set_of_their_ids(script in prop::collection::vec((0u32..60, 1u32..4), 1..40)) {
        let (mut seen, mut truth) = (DotSet::default(), BTreeSet::new());
        let (mut client, mut node, mut requested, mut issued) = (9, 1, 0_u32, 0_u32);
        for (action, step) in script {
            (requested, issued) = (requested + 1, issued + step);
            match action {
                0 => client = 8 + step,
                1..4 => node = step - 1,
                4 => requested += 1,
                5 => requested = requested.saturating_sub(step).max(1),
                6 | 7 => issued = issued.saturating_sub(2 * step).max(1),
                _ => {}
            }
            let request = (action != 8).then_some(request(client, requested));
            let name = request.filter(|_| action == 9).unwrap_or(dot(node, issued));
            let before = std::mem::take(&mut seen);
            seen = before.with(request, name);
            if let Some(request) = request.filter(|it| *it != name && !truth.contains(it) && !truth.contains(&name)) {
                prop_assert!(seen.is_one_more(&before, request, name) && !before.is_one_more(&before, request, name));
            }
            truth.extend(request.into_iter().chain([name]));
            let plain = truth.iter().fold(DotSet::default(), |all, it| all.with(None, *it));
            for other in [&plain, &round_trip(&seen)] {
                prop_assert_eq!((&seen, Fingerprint::of(&seen)), (other, Fingerprint::of(other)));
            }
            for actor in (0..3).map(|it| dot(it, 1).actor).chain((9..12).map(|it| self::request(it, 1).actor)) {
                let own = || truth.iter().filter(|it| it.actor == actor).map(|it| it.count);
                let found = (0..130).filter(|count| seen.has(Dot { actor, count: *count }));
                prop_assert!(found.eq(own()));
                prop_assert_eq!(seen.last(actor), own().max().unwrap_or(0));
                let only = truth.iter().all(|it| !it.actor.is_client() || it.actor.node == actor.node);
                prop_assert_eq!(seen.has_only_requests_of(actor.node), only);
            }
        }
    }

    /// Blind writers have one version each. Their writes arrive in order, late, twice or with a dot that is
    /// already used.
    #[test]
    fn blind_writes_update_siblings_like_a_full_merge(
        script in prop::collection::vec((0usize..5, 0u32..40, any::<prop::sample::Index>()), 1..80), gap in 1u32..3
    ) {
        let (mut all, mut made) = (Siblings::default(), Vec::<Arc<Version>>::new());
        let (mut contexts, mut requested, mut node): ([Context; 5], _, _) = (Default::default(), [0; 5], 0);
        for (count, (writer, action, pick)) in (1..).zip(script) {
            match action {
                0 => node = 1 - node,
                1 => contexts[writer] = all.context(),
                2 => contexts[writer] = Context::default(),
                _ => {}
            }
            requested[writer] += 1;
            let name = if action == 3 && count > 1 { pick.get(&made).dot } else { dot(node, count) };
            let request = Some(request(9 + gap * writer as u32, requested[writer]));
            let new = Arc::new(Rule::Dotted.named(name, &contexts[writer], Some(i64::from(count).into()), 0).with_request(request));
            if action == 3 && all.versions().iter().any(|it| it.dot == name) {
                prop_assert!(all.clone().replace_one(&new).is_none(), "two versions have the same dot");
            }
            if action != 3 || count == 1 {
                contexts[writer] = new.context();
                made.push(new);
            }
            let new = if (4..10).contains(&action) { pick.get(&made) } else { &made[made.len() - 1] };
            let merged = all.with(new.clone());
            if all.replace_one(new).is_none() {
                match all.change(new) {
                    Some(mut change) => all.apply(&mut change),
                    None => all = merged.clone(),
                }
            }
            prop_assert_eq!(&all, &merged);
            for name in made.iter().flat_map(|it| [it.dot, it.name()]).chain(request) {
                let has_it = |it: &Arc<Version>| it.is_named(name) || it.seen.has(name);
                prop_assert_eq!(all.has_seen(name), all.versions().iter().any(has_it));
            }
            for actor in [0, 1].map(|it| dot(it, 1).actor) {
                let last = |it: &Arc<Version>| it.causal_history().last(actor);
                prop_assert_eq!(all.last(actor), all.versions().iter().map(last).max().unwrap());
            }
        }
        let values: Vec<Value> = all.by_dot().iter().filter_map(|it| it.value.clone()).collect();
        prop_assert!(all.by_dot().is_sorted_by_key(|it| it.dot) && all.values() == values);
    }
}

#[test]
fn different_sets_have_different_hashes() {
    let of =
        |dots: &[Dot]| Fingerprint::of(&dots.iter().fold(DotSet::default(), |all, it| all.with(None, *it)));
    let few: Vec<Dot> = (0..2).flat_map(|node| (1..300).map(move |count| dot(node, count))).collect();
    let pairs =
        few.iter().enumerate().flat_map(|(at, one)| few[..at].iter().map(|other| of(&[*one, *other])));
    let mut all: Vec<u64> = pairs.chain((1..100_000).map(|count| of(&[dot(0, count)]))).collect();
    all.sort_unstable();
    assert!(all.is_sorted_by(|one, next| one < next));
}

#[test]
fn deserialization_accepts_unsorted_runs_and_rejects_invalid_ones() {
    #[derive(Serialize)]
    struct RawRuns(Vec<Run>);
    let read = |runs: &[(u32, u32, u32)]| {
        let run = |&(node, first, last)| Run { actor: Actor::new(NodeId(node)), first, last };
        distlab_data::read::<DotSet>(&distlab_data::write(&RawRuns(runs.iter().map(run).collect())).unwrap())
    };
    assert_eq!(read(&[(1, 4, 6), (0, 2, 2), (1, 1, 5)]).unwrap(), read(&[(0, 2, 2), (1, 1, 6)]).unwrap());
    for wrong in [(0, 0, 2), (0, 3, 2)] {
        assert!(read(&[wrong]).unwrap_err().to_string().contains("a count from 1"));
    }
}

#[test]
fn the_next_write_of_a_blind_writer_replaces_its_last() {
    let (mut all, mut last) = (Siblings::default(), [None, None, None]);
    for count in 0..60 {
        let (client, own): (u32, &mut Option<Arc<Version>>) = (count % 3, &mut last[count as usize % 3]);
        let context = own.as_ref().map(|it| it.context()).unwrap_or_default();
        let named = Rule::Dotted.named(dot(0, count + 1), &context, Some(0.into()), 0);
        let new = Arc::new(named.with_request(Some(request(9 + client * client, count / 3 + 1))));
        assert_eq!(all.replace_one(&new), own.replace(new.clone()));
        all = all.with(new);
    }
}

/// Runs a script in which clients read, write and retry at other nodes, while the nodes merge each other's
/// versions.
///
/// Returns the number of lost values (dropped although no writer had seen them), the number of surplus values
/// (kept although overwritten, or kept twice), and the number of writes.
fn run_script(rule: Rule, script: &[(u32, u32, u32)]) -> (usize, usize, usize) {
    let mut nodes = [Siblings::default(), Siblings::default(), Siblings::default()];
    let mut clients = [Context::default(), Context::default(), Context::default(), Context::default()];
    // For each value, the values that its writer had seen.
    let mut truth: Vec<BTreeSet<i64>> = Vec::new();
    let mut knows: [BTreeSet<i64>; 4] = Default::default();
    // Each client's latest write request, and each node's highest issued count.
    let mut requested: [Option<(Context, i64, Dot)>; 4] = Default::default();
    let mut issued = [0; 3];
    for (time, (action, node, writer)) in script.iter().enumerate() {
        let (at, client) = (*node as usize, *writer as usize);
        match action {
            0 => {
                clients[client] = nodes[at].context();
                requested[client] = None;
                let read = nodes[at].values().into_iter().filter_map(|it| match it {
                    Value::Int(value) => Some(value),
                    _ => None,
                });
                knows[client] = read.flat_map(|it| truth[it as usize].iter().copied().chain([it])).collect();
            }
            1 | 3 => {
                if *action == 1 {
                    let value = truth.len() as i64;
                    let request =
                        Dot { actor: Actor::client(NodeId(9 + writer), 1), count: value as u32 + 1 };
                    requested[client] = Some((clients[client].clone(), value, request));
                    truth.push(knows[client].clone());
                    knows[client].insert(value);
                }
                let Some((context, value, request)) = requested[client].clone() else { continue };
                if nodes[at].has_seen(request) {
                    continue;
                }
                let actor = Actor::new(NodeId(*node));
                let mut new = rule.version(&nodes[at], &context, actor, Some(value.into()), time as Reading);
                new.dot.count = new.dot.count.max(issued[at] + 1);
                (issued[at], new.request) = (new.dot.count, Some(request));
                clients[client] = new.context();
                nodes[at] = nodes[at].with(new);
            }
            _ => {
                let from = nodes[(at + 1 + client % 2) % 3].clone();
                nodes[at] = nodes[at].merged(&from).unwrap_or_else(|| nodes[at].clone());
            }
        }
    }
    let all = nodes.iter().skip(1).fold(nodes[0].clone(), |all, it| all.merged(it).unwrap_or(all));
    let left: BTreeSet<i64> = all
        .values()
        .into_iter()
        .filter_map(|it| if let Value::Int(it) = it { Some(it) } else { None })
        .collect();
    let replaced: BTreeSet<i64> = truth.iter().flatten().copied().collect();
    let lost = (0..truth.len() as i64).filter(|it| !replaced.contains(it) && !left.contains(it)).count();
    let twice = all.values().len().abs_diff(all.versions().len());
    (lost, left.intersection(&replaced).count() + twice, truth.len())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]
    #[test]
    fn dotted_versions_neither_lose_nor_resurrect_values(
        script in prop::collection::vec((0u32..4, 0u32..3, 0u32..4), 1..60)
    ) {
        let (lost, back, _) = run_script(Rule::Dotted, &script);
        prop_assert_eq!((lost, back), (0, 0));
    }

    /// Merging replicas gives the same result in any order.
    #[test]
    fn merging_is_independent_of_order(
        script in prop::collection::vec((0u32..3, 0u32..4), 1..20), rule in prop::sample::select(RULES.to_vec())
    ) {
        let mut all: Vec<Siblings> = vec![Siblings::default()];
        for (time, (node, seen)) in script.iter().enumerate() {
            let context = all[*seen as usize % all.len()].context();
            // A node's dots must be unique, so count on from all versions so far.
            let held = all.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
            let actor = Actor::new(NodeId(*node));
            all.push(rule.version(&held, &context, actor, Some((time as i64).into()), time as Reading).into());
        }
        let up = all.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
        let down = all.iter().rev().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
        prop_assert_eq!(&up, &down);
        prop_assert!(up.merged(&down).is_none());
    }

    /// Applying the change for a version equals merging that version, and the inverse change undoes it.
    #[test]
    fn a_change_equals_a_merge_and_can_be_undone(
        script in prop::collection::vec((0u32..3, 0usize..9, any::<bool>()), 1..30),
        rule in prop::sample::select(RULES.to_vec())
    ) {
        let (mut all, mut known) = (Siblings::default(), vec![Siblings::default()]);
        for (time, (node, seen, late)) in script.into_iter().enumerate() {
            let context = known[seen % known.len()].context();
            let actor = Actor::new(NodeId(node));
            let held = known.iter().fold(Siblings::default(), |held, it| held.merged(it).unwrap_or(held));
            let mut new =
                rule.version(&held, &context, actor, Some((time as i64).into()), time as Reading);
            let client = Actor::client(NodeId(9 + seen as u32 % 3), 1);
            new.request = Some(Dot { actor: client, count: time as u32 + 1 });
            let new = Arc::new(new);
            known.push(new.clone().into());
            // Some versions arrive late, or twice.
            let old = known[known.len() / 2].versions().first().cloned();
            for new in [new].into_iter().chain(old).filter(|_| !late) {
                let (before, merged) = (all.clone(), all.with(new.clone()));
                let mut next = all.clone();
                let old = next.replace_one(&new);
                prop_assert_eq!(&next, if old.is_some() { &merged } else { &all });
                for name in [new.dot, new.name()] {
                    let has_it = |it: &Arc<Version>| it.is_named(name) || it.seen.has(name);
                    prop_assert_eq!(all.has_seen(name), all.versions().iter().any(has_it));
                }
                // With last write wins a dot can be reused, and then no change can be computed.
                let Some(mut change) = all.change(&new) else { continue };
                prop_assert_eq!(change.is_none(), merged == all);
                all.apply(&mut change);
                prop_assert_eq!(&all, &merged);
                let mut back = all.clone();
                back.apply(&mut change);
                prop_assert_eq!(&back, &before);
            }
        }
    }
}

#[test]
fn a_merge_of_many_siblings_drops_only_those_that_were_seen_or_repeated() {
    let write = |node, client, seen: &[u32]| {
        let seen = seen
            .iter()
            .fold(DotSet::default(), |all, other| all.with(Some(request(*other, 1)), dot(0, *other)));
        Version::new(dot(node, client), None, seen, Stamp::Seen, Some(request(client, 1)))
    };
    let all =
        |versions: Vec<Version>| versions.into_iter().fold(Siblings::default(), |all, new| all.with(new));
    let own = all((10..50).map(|client| write(0, client, &[1])).collect());
    // Each of these has seen one of the first 20, and one is a retry of request 49 at another node.
    let others =
        all((60..80).map(|client| write(1, client, &[client - 50])).chain([write(1, 49, &[1])]).collect());
    let expected: Vec<Dot> =
        (30..50).map(|count| dot(0, count)).chain((60..80).map(|count| dot(1, count))).collect();
    for merged in [own.with(others.clone()), others.with(own.clone())] {
        assert_eq!(merged.by_dot().iter().map(|version| version.dot).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn the_other_rules_lose_updates() {
    let mut rng = distlab_sim::Rng::stream(1, distlab_sim::Purpose::Hashing, 0, 0);
    let mut draw = || {
        (0..40).map(|_| [3, 3, 4].map(|n| rng.below(n) as u32)).map(|[a, b, c]| (a, b, c)).collect::<Vec<_>>()
    };
    let scripts: Vec<_> = (0..200).map(|_| draw()).collect();
    for rule in [Rule::Vector { limit: None }, Rule::Timestamp] {
        let lost: usize = scripts.iter().map(|it| run_script(rule, it).0).sum();
        assert!(lost > 200, "{rule:?}: {lost}");
    }
}

#[test]
fn siblings_deserialize_from_shared_lists_and_shared_versions() {
    #[derive(Serialize)]
    struct List(#[serde(with = "distlab_data::shared")] Arc<Vec<Version>>);
    let version = |node| Rule::Dotted.named(dot(node, 1), &Context::default(), Some(7.into()), 0);
    let (list, both) = (Arc::new(vec![version(0), version(1)]), Siblings::from(version(0)).with(version(1)));
    let twice = [both.clone(), both];
    for saved in [distlab_data::write(&[List(list.clone()), List(list)]), distlab_data::write(&twice)] {
        let [one, other]: [Siblings; 2] = distlab_data::read(&saved.unwrap()).unwrap();
        assert!(Arc::ptr_eq(&one.versions()[1], &other.versions()[1]));
        assert_eq!([one, other], twice);
    }
}
