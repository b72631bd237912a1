//! Tests of deadlock detection, prevention and timeouts.
use distlab_check::consistency::Model;
use distlab_protocols::transactions::{Deadlock, Op, Reason, Reply};

use super::{Cluster, DETECT, MS, SECOND, TIMEOUT, add, get, locking, put};
use crate::shared::each_seed;

/// Runs `n` clients on `n` servers. Each writes its own key and then its neighbor's, so they wait for each
/// other in a ring.
fn ring(n: u32, deadlock: Deadlock, seed: u64) -> (Cluster, Vec<Reply>) {
    let mut cluster = Cluster::with(
        n,
        n,
        locking(deadlock),
        distlab_sim::Config { seed, ..Default::default() },
        |config| {
            config.placement =
                (0..n).map(|it| (format!("k{it}").into(), config.servers[it as usize])).collect();
        },
    );
    cluster.run(5 * MS);
    let ops: Vec<_> = (0..n)
        .map(|it| {
            cluster
                .submit(it as usize, vec![put(&format!("k{it}"), 1), put(&format!("k{}", (it + 1) % n), 2)])
        })
        .collect();
    assert!(cluster.run_until(10 * SECOND, |it| ops.iter().all(|op| it.reply(*op).is_some())), "seed {seed}");
    let replies = ops.iter().map(|op| cluster.reply(*op).unwrap().clone()).collect();
    (cluster, replies)
}

fn aborted(replies: &[Reply], why: Reason) -> usize {
    replies.iter().filter(|it| matches!(it, Reply::Aborted { reason, .. } if *reason == why)).count()
}

#[test]
fn detection_aborts_exactly_one_transaction_per_deadlock() {
    let mut found = 0;
    each_seed(300, |seed| {
        for n in 2..6 {
            let (cluster, replies) = ring(n, DETECT, seed);
            let victims = aborted(&replies, Reason::Deadlock);
            let others = replies.iter().filter(|it| matches!(it, Reply::Aborted { .. })).count() - victims;
            assert_eq!(others, 0, "{replies:?}");
            assert_eq!(cluster.noted("deadlock"), victims as u64);
            assert!(victims <= 1, "seed {seed}: {replies:?}");
        }
    });
    for seed in 0..20 {
        found += aborted(&ring(3, DETECT, seed).1, Reason::Deadlock);
    }
    assert!(found >= 10, "too few deadlocks: {found} of 20");
}

#[test]
fn prevention_avoids_deadlocks_and_the_oldest_commits() {
    let (mut wounded, mut died) = (0, 0);
    each_seed(200, |seed| {
        for deadlock in [Deadlock::WoundWait, Deadlock::WaitDie] {
            let (_, replies) = ring(4, deadlock, seed);
            assert!(
                matches!(replies[0], Reply::Committed { .. }),
                "with equal ages, the first client is the oldest"
            );
        }
    });
    for seed in 0..20 {
        wounded += aborted(&ring(3, Deadlock::WoundWait, seed).1, Reason::Wounded);
        died += aborted(&ring(3, Deadlock::WaitDie, seed).1, Reason::Died);
    }
    assert!(wounded > 5 && died > 5, "{wounded} {died}");
}

#[test]
fn timeouts_end_deadlocks_too() {
    let mut waited = 0;
    for seed in 0..30 {
        waited += aborted(&ring(2, TIMEOUT, seed).1, Reason::Timeout);
    }
    assert!(waited >= 10, "{waited}");
}

/// Two transactions read a key, and then both try to upgrade their locks.
#[test]
fn an_upgrade_can_deadlock_and_is_resolved() {
    for deadlock in [DETECT, Deadlock::WoundWait, Deadlock::WaitDie, TIMEOUT] {
        for seed in 0..50 {
            let mut cluster = Cluster::new(1, 2, locking(deadlock), seed);
            cluster.run(5 * MS);
            let program = |value| -> Vec<Op> { vec![get("x"), put("x", value)] };
            let ops = [cluster.submit(0, program(1)), cluster.submit(1, program(2))];
            assert!(cluster.run_until(5 * SECOND, |it| ops.iter().all(|op| it.reply(*op).is_some())));
            let committed =
                ops.iter().filter(|op| matches!(cluster.reply(**op), Some(Reply::Committed { .. }))).count();
            assert!(
                committed >= 1 || deadlock == TIMEOUT,
                "{deadlock:?}, seed {seed}: both transactions aborted"
            );
            assert_eq!(cluster.check_history(Model::StrictSerializable).ok, Some(true));
        }
    }
}

/// With unlimited retries every transaction commits, because it keeps the age of its first attempt and
/// eventually becomes the oldest.
#[test]
fn no_transaction_starves() {
    for deadlock in [DETECT, Deadlock::WoundWait, Deadlock::WaitDie] {
        crate::shared::some_seeds(20..=300, |seed| {
            let world = distlab_sim::Config { seed, ..Default::default() };
            let mut cluster = Cluster::with(2, 6, locking(deadlock), world, |it| it.attempts = None);
            cluster.run(5 * MS);
            let mut ops = Vec::new();
            for _ in 0..5 {
                ops.extend((0..6).map(|it| {
                    let (one, other) = if it % 2 == 0 { ("x", "y") } else { ("y", "x") };
                    cluster.submit(it, vec![add(one, 1), add(other, 1)])
                }));
                cluster.run(10 * MS);
            }
            assert!(cluster.run_until(60 * SECOND, |it| ops.iter().all(|op| it.reply(*op).is_some())));
            assert!(cluster.run_until(SECOND, Cluster::is_idle));
            assert_eq!((cluster.value("x"), cluster.value("y")), (30.into(), 30.into()), "{deadlock:?}");
        });
    }
}
