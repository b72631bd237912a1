//! Compares the indexed policies with scans over all servers.
use proptest::prelude::*;

use super::*;

/// Random changes of the ratings of up to 20 servers, each followed by some choices.
fn changes() -> impl Strategy<Value = Vec<(u32, Rating, u8)>> {
    let weight = prop_oneof![0u32..6, 0u32..1000];
    let rating = (weight, 0u32..5, prop::bool::weighted(0.2));
    let rating = rating.prop_map(|(weight, load, excluded)| Rating { weight, load, excluded });
    prop::collection::vec((0u32..20, rating, 0u8..30), 1..60)
}

fn candidates(ratings: &[Rating]) -> Vec<u32> {
    (0..ratings.len() as u32).filter(|it| ratings[*it as usize].is_candidate()).collect()
}

fn least_loaded(ratings: &[Rating]) -> Vec<u32> {
    let all = candidates(ratings);
    let ratio = |it: u32| f64::from(ratings[it as usize].load) / f64::from(ratings[it as usize].weight);
    all.iter().copied().filter(|it| all.iter().all(|other| ratio(*it) <= ratio(*other))).collect()
}

/// Returns the server that each possible random number chooses.
fn all_draws(chooser: &mut Chooser) -> Vec<u32> {
    let mut tickets = 0;
    chooser.next(&mut |bound| {
        tickets = bound;
        0
    });
    (0..tickets).filter_map(|ticket| chooser.next(&mut |_| ticket)).collect()
}

/// One turn of `ngx_http_upstream_get_peer`.
fn scan_smoothly(ratings: &[Rating], credits: &mut [i64]) -> Option<u32> {
    let all = candidates(ratings);
    all.first()?;
    credits.iter_mut().zip(ratings).for_each(|(credit, it)| *credit += i64::from(it.weight));
    let best = all.into_iter().rev().max_by_key(|it| credits[*it as usize])?;
    credits[best as usize] -= ratings.iter().map(|it| i64::from(it.weight)).sum::<i64>();
    Some(best)
}

#[test]
fn weights_5_1_1_give_the_order_of_nginx() {
    let mut chooser = Chooser::new(&Policy::RoundRobin, 3);
    (0..)
        .zip([5, 1, 1])
        .for_each(|(server, weight)| chooser.set(server, Rating { weight, ..Rating::default() }));
    let order: Vec<u32> = (0..14).filter_map(|_| chooser.next(&mut |_| 0)).collect();
    assert_eq!(order, [0, 0, 1, 0, 2, 0, 0].repeat(2));
}

#[test]
fn a_random_choice_has_no_more_outcomes_than_the_weights_need() {
    let mut chooser = Chooser::new(&Policy::Random, 2);
    chooser.set(0, Rating { weight: 20_000, ..Rating::default() });
    chooser.set(1, Rating { weight: 10_000, ..Rating::default() });
    assert_eq!(all_draws(&mut chooser), [0, 0, 1]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_smooth_order_equals_a_scan(servers in 1usize..20, changes in changes()) {
        let mut chooser = Chooser::new(&Policy::RoundRobin, servers);
        let (mut ratings, mut credits) = (vec![Rating::default(); servers], vec![0; servers]);
        for (server, rating, turns) in changes {
            ratings[server as usize % servers] = rating;
            chooser.set(server % servers as u32, rating);
            for _ in 0..turns {
                prop_assert_eq!(chooser.next(&mut |_| 0), scan_smoothly(&ratings, &mut credits));
            }
        }
    }

    #[test]
    fn each_least_loaded_server_has_one_ticket(servers in 1usize..20, changes in changes()) {
        let mut chooser = Chooser::new(&Policy::LeastConnections, servers);
        let mut ratings = vec![Rating::default(); servers];
        for (server, rating, _) in changes {
            ratings[server as usize % servers] = rating;
            chooser.set(server % servers as u32, rating);
            prop_assert_eq!(all_draws(&mut chooser), least_loaded(&ratings));
        }
    }

    #[test]
    fn random_draws_are_in_proportion_to_the_weights(servers in 1usize..20, changes in changes()) {
        let mut chooser = Chooser::new(&Policy::Random, servers);
        let mut ratings = vec![Rating::default(); servers];
        for (server, rating, _) in changes {
            ratings[server as usize % servers] = rating;
            chooser.set(server % servers as u32, rating);
        }
        let (all, draws) = (candidates(&ratings), all_draws(&mut chooser));
        let total: usize = all.iter().map(|it| ratings[*it as usize].weight as usize).sum();
        prop_assert_eq!(draws.is_empty(), all.is_empty());
        for server in all {
            let tickets = draws.iter().filter(|it| **it == server).count();
            prop_assert_eq!(tickets * total, ratings[server as usize].weight as usize * draws.len());
        }
    }

    #[test]
    fn samples_and_bounds_cover_exactly_the_candidates(servers in 1usize..20, changes in changes()) {
        let mut chooser = Chooser::new(&Policy::Choices(2), servers);
        let mut ratings = vec![Rating::default(); servers];
        for (server, rating, random) in changes {
            ratings[server as usize % servers] = rating;
            chooser.set(server % servers as u32, rating);
            let (all, below) = (candidates(&ratings), &mut |bound| u64::from(random) % bound);
            let mut sample = chooser.sample(servers, below).to_vec();
            sample.sort_unstable();
            prop_assert_eq!(&sample, &all);
            let best = chooser.best_of(servers, below);
            prop_assert!(best.map_or(all.is_empty(), |it| least_loaded(&ratings).contains(&it)));
            let sum = |of: fn(Rating) -> u32| all.iter().map(|it| of(ratings[*it as usize])).sum::<u32>();
            for it in &all {
                let Rating { weight, load, .. } = ratings[*it as usize];
                let capacity = (5 * (sum(|it| it.load) + 1) * weight).div_ceil(4 * sum(|it| it.weight));
                prop_assert_eq!(chooser.is_within(*it, 1_250), load < capacity);
            }
        }
    }
}
