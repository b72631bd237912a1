//! Tests of two stacks that exchange packets over a link with delay, loss, duplication and reordering.
use std::collections::BTreeMap;

use distlab_sim::{NodeId, Purpose, Rng, Span, Time};

use super::stream::RECEIVE_BUFFER;
use super::*;
use crate::tcp::KeepAlive;

const MS: Time = 1_000_000;
const SECOND: Time = 1_000 * MS;
const HOUR: Time = 3_600 * SECOND;
const CLIENT: usize = 0;
const SERVER: usize = 1;
const SERVICE: Address = Address { ip: address_of(NodeId(1)), port: 80 };

struct Link {
    stacks: [Stack; 2],
    listener: Handle,
    now: Time,
    /// The packets in flight with their receivers, by time of arrival and then by order of departure.
    in_flight: BTreeMap<(Time, u64), (NodeId, Packet)>,
    packets: u64,
    rng: Rng,
    latency: Span,
    loss_percent: u64,
    duplication_percent: u64,
}

impl Link {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::stream(seed, Purpose::Fault, 0, 0);
        let mut stacks = [0, 1].map(|it| Stack::new(NodeId(it), rng.next_u64() as u32));
        stacks.iter_mut().for_each(|it| it.advance(0, 2));
        let listener = stacks[SERVER].open(Transport::Tcp);
        stacks[SERVER].bind(listener, SERVICE).unwrap();
        stacks[SERVER].listen(listener, 10_000).unwrap();
        let (in_flight, latency) = (BTreeMap::new(), Span::exactly(10 * MS));
        Self {
            stacks,
            listener,
            now: 0,
            in_flight,
            packets: 0,
            rng,
            latency,
            loss_percent: 0,
            duplication_percent: 0,
        }
    }

    /// Sends the pending packets, and handles the next packet or timer. Returns `false` if none is due by `end`.
    fn step(&mut self, end: Time) -> bool {
        for stack in &mut self.stacks {
            stack.take_changed().for_each(drop);
            for sent in stack.take_packets() {
                for _ in 0..1 + u64::from(self.rng.below(100) < self.duplication_percent) {
                    self.packets += 1;
                    if self.rng.below(100) >= self.loss_percent {
                        self.in_flight
                            .insert((self.now + self.rng.within(self.latency), self.packets), sent.clone());
                    }
                }
            }
        }
        let arrival = self.in_flight.first_key_value().map(|(key, _)| key.0);
        let next =
            self.stacks.iter().filter_map(Stack::deadline).chain(arrival).min().filter(|it| *it <= end);
        self.now = next.unwrap_or(end);
        self.stacks.iter_mut().for_each(|it| it.advance(self.now, 2));
        if arrival == Some(self.now) {
            let (_, (to, packet)) = self.in_flight.pop_first().unwrap();
            self.stacks[to.0 as usize].on_packet(packet);
        }
        next.is_some()
    }

    fn run_for(&mut self, duration: Time) {
        let end = self.now + duration;
        while self.step(end) {}
    }

    /// Runs until a socket has one of the `wanted` events, and returns the time that this took.
    fn wait(&mut self, side: usize, handle: Handle, wanted: u16) -> Time {
        let start = self.now;
        while self.stacks[side].readiness(handle).unwrap() & wanted == 0 {
            assert!(self.step(start + 10 * HOUR), "the events {wanted:#x} never came");
        }
        self.now - start
    }

    fn start_connecting(&mut self, address: Address) -> Handle {
        let client = self.stacks[CLIENT].open(Transport::Tcp);
        assert_eq!(self.stacks[CLIENT].connect(client, address), Err(Errno::InProgress));
        client
    }

    /// Returns the client's and the server's end of a new connection.
    fn connect(&mut self) -> [Handle; 2] {
        let client = self.start_connecting(SERVICE);
        self.wait(SERVER, self.listener, events::READABLE);
        [client, self.stacks[SERVER].accept(self.listener).unwrap().0]
    }

    /// Asserts that the client's socket times out after exactly `duration`.
    #[track_caller]
    fn assert_times_out(&mut self, client: Handle, duration: Time) {
        assert_eq!(self.wait(CLIENT, client, events::ERROR), duration);
        assert_eq!(self.stacks[CLIENT].take_error(client), Ok(Some(Errno::TimedOut)));
    }

    /// Writes until the client would block, and returns the number of bytes taken.
    fn fill(&mut self, client: Handle) -> usize {
        std::iter::from_fn(|| self.stacks[CLIENT].send(client, &[7; 50_000], None).ok()).sum()
    }

    /// Asserts that the stacks have nothing left but the listener.
    #[track_caller]
    fn assert_no_leak(&self, context: &str) {
        for (side, it) in self.stacks.iter().enumerate() {
            let left = (it.sockets.len(), it.ports.len(), it.connections.len(), it.deadline());
            assert_eq!(left, (side, side, 0, None), "{context}");
        }
    }
}

/// A program that writes its bytes in random pieces, shuts down, and reads at its own pace.
#[derive(Default)]
struct Talker {
    bytes: Vec<u8>,
    written: usize,
    read: Vec<u8>,
    /// `Ok` after the end of the peer's stream.
    outcome: Option<Result<(), Errno>>,
}

impl Talker {
    fn act(&mut self, stack: &mut Stack, handle: Handle, rng: &mut Rng) {
        let mut size = || 1 + (rng.below(200_000) >> rng.below(10)) as usize;
        let end = self.bytes.len().min(self.written + size());
        if self.written < end {
            match stack.send(handle, &self.bytes[self.written..end], None) {
                Ok(count) => self.written += count,
                Err(Errno::WouldBlock) => {}
                Err(error) => (self.written, self.outcome) = (usize::MAX / 2, Some(Err(error))),
            }
        } else {
            _ = stack.shutdown(handle, false, true); // fails once the connection has ended
        }
        match stack.receive(handle, size(), false) {
            Ok((bytes, _)) if bytes.is_empty() => _ = self.outcome.get_or_insert(Ok(())),
            Ok((bytes, _)) => self.read.extend(bytes),
            Err(Errno::WouldBlock) => {}
            Err(error) => self.outcome = Some(Err(error)),
        }
    }

    fn is_done(&self) -> bool {
        self.outcome.is_some() && self.written >= self.bytes.len()
    }
}

#[test]
fn bytes_arrive_once_and_in_order_or_the_connection_breaks() {
    let (mut complete, mut broken) = (0, 0);
    for seed in 0..120 {
        let mut link = Link::new(seed);
        let handles = link.connect();
        link.latency = Span { min: MS, max: (2 + link.rng.below(300)) * MS };
        (link.loss_percent, link.duplication_percent) =
            ([0, 5, 20, 75][seed as usize % 4], link.rng.below(30));
        let mut talkers = [(); 2].map(|()| Talker {
            bytes: (0..link.rng.below(90_000)).flat_map(|_| link.rng.next_u64().to_le_bytes()).collect(),
            ..Talker::default()
        });
        while !talkers.iter().all(Talker::is_done) && link.now < 5 * HOUR {
            let side = link.rng.below(2) as usize;
            talkers[side].act(&mut link.stacks[side], handles[side], &mut link.rng);
            let pause = link.rng.below(10 * SECOND) >> link.rng.below(14);
            link.run_for(pause);
        }
        // A side that gives up after it has read and written everything sees no error, and its peer waits.
        let is_abandoned =
            !talkers.iter().all(Talker::is_done) && link.stacks.iter().any(|it| it.connections.is_empty());
        let has_broken = is_abandoned || talkers.iter().any(|it| matches!(it.outcome, Some(Err(_))));
        for (reader, writer) in [(&talkers[0], &talkers[1]), (&talkers[1], &talkers[0])] {
            assert!(writer.bytes.starts_with(&reader.read), "seed {seed}");
            assert!(reader.outcome != Some(Ok(())) || reader.read == writer.bytes, "seed {seed}: early end");
            assert!(has_broken || reader.is_done(), "seed {seed}: stalled");
        }
        assert!(!has_broken || link.loss_percent > 20, "seed {seed}: broken");
        *if has_broken { &mut broken } else { &mut complete } += 1;
        [CLIENT, SERVER].into_iter().for_each(|side| link.stacks[side].close(handles[side], false));
        link.run_for(5 * HOUR);
        link.assert_no_leak(&format!("seed {seed}"));
    }
    assert!(complete >= 90 && broken >= 5, "{complete} complete, {broken} broken");
}

#[test]
fn connecting_and_being_refused_take_one_round_trip() {
    for (port, result) in [(80, Ok(())), (81, Err(Errno::ConnectionRefused))] {
        let mut link = Link::new(1);
        let client = link.start_connecting(Address { port, ..SERVICE });
        assert_eq!(link.stacks[CLIENT].connect(client, SERVICE), Err(Errno::AlreadyInProgress));
        assert_eq!(link.wait(CLIENT, client, events::WRITABLE), 20 * MS);
        assert_eq!(link.stacks[CLIENT].connect(client, SERVICE), result);
    }
}

#[test]
fn connect_times_out_after_127_seconds() {
    let mut link = Link { loss_percent: 100, ..Link::new(1) };
    let client = link.start_connecting(SERVICE);
    link.assert_times_out(client, 127 * SECOND);
}

#[test]
fn data_times_out_after_15_retransmissions_or_the_user_timeout() {
    for (user_timeout, duration) in [(None, 924_600 * MS), (Some(5 * SECOND), 5 * SECOND)] {
        let mut link = Link::new(1);
        let [client, _] = link.connect();
        link.stacks[CLIENT].configure(client, |it| it.user_timeout = user_timeout).unwrap();
        link.loss_percent = 100;
        link.run_for(HOUR); // a silent connection notices nothing
        assert_eq!(link.stacks[CLIENT].send(client, b"x", None), Ok(1));
        link.assert_times_out(client, duration);
    }
}

#[test]
fn keep_alive_breaks_only_a_connection_whose_peer_is_silent() {
    let mut link = Link::new(1);
    let [client, _] = link.connect();
    let keep_alive =
        KeepAlive { idle: Span::exactly(10 * SECOND), every: Span::exactly(2 * SECOND), probes: 3 };
    link.stacks[CLIENT].configure(client, |it| it.keep_alive = Some(keep_alive)).unwrap();
    link.run_for(100 * (10 * SECOND + 20 * MS)); // ends as the answer to a probe arrives
    link.loss_percent = 100;
    link.assert_times_out(client, 16 * SECOND);
}

#[test]
fn full_window_blocks_the_writer_and_survives_a_lost_update() {
    let mut link = Link::new(1);
    let [client, server] = link.connect();
    assert_eq!(link.fill(client), RECEIVE_BUFFER as usize + 1);
    link.run_for(2 * HOUR);
    assert_eq!(link.stacks[CLIENT].readiness(client), Ok(0));
    link.loss_percent = 100;
    assert_eq!(
        link.stacks[SERVER].receive(server, usize::MAX, false).unwrap().0.len(),
        RECEIVE_BUFFER as usize
    );
    link.run_for(MS);
    link.loss_percent = 0;
    assert!(link.wait(CLIENT, client, events::WRITABLE) <= 121 * SECOND);
}

#[test]
fn response_carries_the_acknowledgment_of_its_request() {
    let mut link = Link::new(1);
    let handles = link.connect();
    let before = link.packets;
    for side in [CLIENT, SERVER].repeat(50) {
        link.stacks[side].send(handles[side], b"x", None).unwrap();
        assert_eq!(link.wait(1 - side, handles[1 - side], events::READABLE), 10 * MS);
        link.stacks[1 - side].receive(handles[1 - side], 1, false).unwrap();
    }
    link.run_for(HOUR);
    assert_eq!(link.packets - before, 101);
}

#[test]
fn closed_socket_is_freed_although_its_peer_stays_open() {
    let mut link = Link::new(1);
    let [client, _] = link.connect();
    link.stacks[CLIENT].close(client, false);
    link.run_for(61 * SECOND);
    assert!(link.stacks[CLIENT].sockets.is_empty() && link.stacks[CLIENT].connections.is_empty());
}

#[test]
fn ten_thousand_connections_take_a_constant_number_of_packets_each() {
    let mut link = Link::new(1);
    let clients: Vec<_> = (0..10_000).map(|_| link.start_connecting(SERVICE)).collect();
    link.run_for(30 * MS);
    for client in clients {
        let (server, peer) = link.stacks[SERVER].accept(link.listener).unwrap();
        assert_eq!(link.stacks[CLIENT].local(client), Ok(peer));
        link.stacks[CLIENT].close(client, false);
        link.stacks[SERVER].close(server, false);
    }
    link.run_for(HOUR);
    assert_eq!(link.packets, 70_000); // three to open, four to close
    link.assert_no_leak("after closing");
}

#[test]
fn bulk_transfer_moves_one_window_in_each_round_trip() {
    let mut link = Link::new(1);
    let [client, server] = link.connect();
    let mut received = 0;
    while received < 100_000_000 {
        link.fill(client);
        link.run_for(MS);
        received += link.stacks[SERVER].receive(server, usize::MAX, false).map_or(0, |it| it.0.len());
    }
    let round_trips = link.now / (20 * MS);
    assert!(round_trips < 2 * 100_000_000 / u64::from(RECEIVE_BUFFER), "{round_trips} round trips");
}

#[test]
fn listeners_with_reuse_port_share_the_connections() {
    let mut link = Link::new(1);
    let address = Address { port: 81, ..SERVICE };
    let listeners = [(); 2].map(|()| {
        let (stack, listener) = (&mut link.stacks[SERVER], link.listener);
        let shared = stack.open(Transport::Tcp);
        stack.configure(shared, |it| it.reuse_port = true).unwrap();
        assert_eq!(stack.local(listener).and_then(|it| stack.bind(shared, it)), Err(Errno::AddressInUse));
        stack.bind(shared, address).and_then(|()| stack.listen(shared, 10)).unwrap();
        shared
    });
    (0..10).for_each(|_| _ = link.start_connecting(address));
    link.run_for(SECOND);
    let counts = listeners.map(|it| std::iter::from_fn(|| link.stacks[SERVER].accept(it).ok()).count());
    assert_eq!(counts, [5, 5]);
}
