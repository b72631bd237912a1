//! Adds real-time order to a dependency graph.
use super::graph::{Dependency, Links};
use super::{Committed, History};
use crate::consistency::history::{NEVER, NULL};

/// Adds links so that each transaction reaches all transactions that were invoked after it completed.
///
/// To need only O(n) links, they go through a chain of helper nodes, one for each point between a response
/// and the next invocation. A transaction links to the first helper after its response, and is linked from
/// the last helper before its invocation. A transaction without a response precedes no other. If a process
/// invokes a transaction at the instant at which its previous one completes, only a session link orders the
/// two.
pub fn add_real_time(links: &mut Links, history: &History, committed: &Committed) {
    let mut responses: Vec<(u32, u32)> = (0..committed.len() as u32)
        .map(|number| (history.completed[committed.row(number)], number))
        .filter(|(position, _)| *position != NEVER)
        .map(|(position, number)| (history.instant(position), number))
        .collect();
    responses.sort_unstable();
    let mut responses = responses.into_iter().peekable();
    let mut moment = None;
    for invoked_txn in 0..committed.len() as u32 {
        let position = history.instant(history.invoked[committed.row(invoked_txn)]);
        let mut response = responses.next_if(|(instant_of_response, _)| *instant_of_response < position);
        if response.is_some() {
            let next = links.helper();
            if let Some(previous) = moment {
                links.add(previous, next, Dependency::RealTime, NULL);
            }
            moment = Some(next);
        }
        while let (Some((_, earlier)), Some(moment)) = (response, moment) {
            links.add(earlier, moment, Dependency::RealTime, NULL);
            response = responses.next_if(|(instant_of_response, _)| *instant_of_response < position);
        }
        if let Some(moment) = moment {
            links.add(moment, invoked_txn, Dependency::RealTime, NULL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consistency::arbitrary::{Rng, Shape, registers};

    #[test]
    fn reachability_equals_real_time_order() {
        let shape = Shape { processes: 4, operations: 12, keys: 1, values: 2, bad_reads: 0, unknown: 30 };
        for seed in 0..500 {
            let history = registers(&mut Rng::new(seed), shape).coarser(1 + seed as u32 % 4);
            let committed = Committed::new(&history, |row| row % 5 > 0);
            let mut links = Links::new(committed.len());
            add_real_time(&mut links, &history, &committed);
            assert!(links.links.len() <= 3 * committed.len());
            for one in 0..committed.len() as u32 {
                let mut reached = vec![one];
                let mut next = 0;
                while let Some(from) = reached.get(next).copied() {
                    let onwards = links.links.iter().filter(|link| link.from == from).map(|link| link.to);
                    reached.extend(onwards);
                    next += 1;
                }
                for other in 0..committed.len() as u32 {
                    let (first, then) = (committed.row(one), committed.row(other));
                    let touch = history.instant(history.completed.get(first).copied().unwrap_or(NEVER))
                        == history.instant(history.invoked[then]);
                    let precedes = history.precedes(first, then) && !touch;
                    assert_eq!(precedes, reached[1..].contains(&other), "{seed}: {one} {other}");
                }
            }
        }
    }
}
