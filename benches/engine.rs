//! Event rate of the simulator: two nodes exchange messages through the full network model.
//!
//! The worlds use the union of all protocols, as the Python bindings do.
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hint::black_box;

use distlab_protocols::{AnyMsg, AnyNode, echo};
use distlab_sim::{Config, Purpose, Rng, Span, Time, TraceLevel, World};
use divan::Bencher;
use divan::counter::ItemsCount;

const EVENTS: u64 = 200_000;

fn main() {
    divan::main();
}

/// Returns a world in which two nodes echo `messages` messages back and forth without end.
fn bouncing(messages: u32, trace: TraceLevel) -> World<AnyNode> {
    let mut world = World::new(Config { trace, ..Config::default() });
    let [a, b] = ["a", "b"].map(|name| world.spawn(name, AnyNode::Echo(echo::Node::default())).unwrap());
    for _ in 0..messages {
        world.inject(a, b, AnyMsg::Echo(echo::Msg::Ping(u32::MAX))).unwrap();
    }
    // The first messages arrive together. Run until each has been delivered once, which spreads them out.
    world.run_until(2_000_000).unwrap();
    world
}

fn run(world: &mut World<AnyNode>) {
    let mut events = 0;
    world.run_some(Time::MAX, EVENTS, &mut events).unwrap();
    assert_eq!(events, EVENTS);
}

#[divan::bench(args = [1, 10, 1_000, 100_000])]
fn bounce(bencher: Bencher, messages: u32) {
    let mut world = bouncing(messages, TraceLevel::Off);
    bencher.counter(ItemsCount::new(EVENTS)).bench_local(|| run(&mut world));
}

#[divan::bench(args = [1, 100_000])]
fn bounce_with_full_trace(bencher: Bencher, messages: u32) {
    let mut world = bouncing(messages, TraceLevel::Full);
    bencher.counter(ItemsCount::new(EVENTS)).bench_local(|| run(&mut world));
}

/// The lower bound on the cost of an event: one pop and one push on a binary heap of (time, sequence number,
/// message).
#[divan::bench(args = [1, 10, 1_000, 100_000])]
fn bare_heap(bencher: Bencher, messages: u64) {
    let mut rng = Rng::stream(7, Purpose::Link, 0, 1);
    let mut latency = move || rng.within(Span { min: 500_000, max: 1_500_000 });
    let mut heap: BinaryHeap<_> =
        (0..messages).map(|number| Reverse((latency(), number, [number; 6]))).collect();
    let mut number = messages;
    bencher.counter(ItemsCount::new(EVENTS)).bench_local(|| {
        for _ in 0..EVENTS {
            let Reverse((at, _, message)) = heap.pop().unwrap();
            heap.push(Reverse((at + latency(), number, black_box(message))));
            number += 1;
        }
    });
}
