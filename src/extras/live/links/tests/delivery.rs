//! Tests of ordering, limits, fairness and reconnection between authenticated peers.

use std::net::TcpListener;
use std::time::Duration;

use super::super::connection::MESSAGES_PER_TURN;
use super::super::pending::HANDSHAKE_TIMEOUT;
use super::super::{Dropped, MAX_QUEUED_BYTES, MIN_BACKOFF, OWNER};
use super::Network;

#[test]
fn messages_of_all_sizes_arrive_in_order_and_then_the_links_are_idle() {
    let mut network = Network::connected();
    let messages = [0, 1, 65_535, 0, 400_000, 3]
        .map(|size| (0, (0..size).map(|at| (at % 251) as u8).collect::<Vec<_>>()));
    for (_, message) in &messages {
        network.ends[0].links.send(OWNER, message).unwrap();
    }
    network.run_until(&mut |ends| ends[2].messages.len() == messages.len());
    assert!(network.ends[2].messages == messages);
    network.assert_delivers(2, 0);
    network.run_until(&mut |ends| ends.iter().all(|end| end.links.timeout().is_none()));
}

#[test]
fn a_busy_peer_does_not_starve_another() {
    let mut network = Network::connected();
    let count = 20 * MESSAGES_PER_TURN;
    (0..count).for_each(|_| network.ends[1].links.send(0, b"").unwrap());
    network.ends[2].links.send(0, b"").unwrap();
    network.ends[2].links.flush();
    let mut before = 0;
    network.run_until(&mut |ends| {
        assert!(ends[0].messages.len() - before <= MESSAGES_PER_TURN + 1);
        before = ends[0].messages.len();
        before == count + 1
    });
    assert_eq!(network.ends[0].messages[count].0, 1);
}

#[test]
fn a_sender_waits_for_a_paused_peer_without_spinning() {
    let mut network = Network::connected();
    network.ends[0].is_paused = true;
    let (sender, mut count) = (&mut network.ends[1].links, 0);
    while sender.queued_bytes(0) == 0 {
        sender.send(0, &[1; 60_000]).unwrap();
        sender.flush();
        count += 1;
    }
    network.run_until(&mut |ends| ends[1].links.timeout().is_none());
    network.ends[0].is_paused = false;
    network.run_until(&mut |ends| ends[0].messages.len() == count);
}

#[test]
fn the_queue_is_limited_and_does_not_outlive_its_connection() {
    let mut network = Network::connected();
    let (sender, large) = (&mut network.ends[1].links, vec![0; MAX_QUEUED_BYTES + 1]);
    assert_eq!(sender.send(0, &large), Ok(()));
    assert_eq!(sender.send(0, b"the largest message does not count"), Ok(()));
    assert_eq!(sender.send(0, &large), Ok(()));
    assert_eq!(sender.send(0, b"beyond the limit"), Err(Dropped::Overflow));
    assert_eq!(sender.send_unbounded(0, b"never dropped"), Ok(()));
    sender.set_address(0, None);
    assert_eq!(sender.send(0, b"down"), Err(Dropped::Disconnected));
    assert_eq!(sender.send(9, b"unknown"), Err(Dropped::Disconnected));
    network.run_until(&mut |ends| !ends[0].links.is_connected(1));
    network.connect(1, 0);
    network.assert_delivers(1, 0);
    assert_eq!(network.ends[1].changes, [(0, false), (0, true)]);
}

#[test]
fn the_last_message_of_a_peer_arrives_although_writes_to_it_fail() {
    let mut network = Network::connected();
    network.ends[2].links.send(0, b"last").unwrap();
    network.ends.pop().unwrap().links.flush();
    for _ in 0..3 {
        network.ends[0].links.send(OWNER, b"late").unwrap();
        network.ends[0].links.flush();
    }
    network.run_until(&mut |ends| ends[0].changes == [(OWNER, false)]);
    assert_eq!(network.ends[0].messages, [(OWNER, b"last".to_vec())]);
}

#[test]
fn a_restarted_peer_replaces_its_connection_before_its_address_is_known() {
    let mut network = Network::new(&[0, 1, 1]);
    network.connect(1, 0);
    network.connect(2, 0);
    for (end, peer, other) in [(0, 1, 2), (2, 0, 0)] {
        let address = network.ends[other].address;
        network.ends[end].links.set_address(peer, Some(address));
    }
    network.assert_delivers(0, 2);
    assert_eq!(network.ends[0].changes, [(1, true), (1, false), (1, true)]);
}

#[test]
fn the_backoff_doubles_up_to_its_limit_and_a_connection_resets_it() {
    let mut network = Network::new(&[0, 1]);
    network.ends[0].links.add_name(1, "another name");
    let address = network.ends[0].address;
    network.ends[1].links.set_address(0, Some(address));
    network.advance(Duration::ZERO);
    let retry_after = |network: &mut Network, millis| {
        network.run_until(&mut |ends| ends[1].links.peers.iter().any(|peer| peer.dial_at.is_some()));
        let delay = Duration::from_millis(millis);
        assert_eq!(network.ends[1].links.peer_mut(0).unwrap().dial_at, Some(network.now + delay));
        network.advance(delay);
    };
    for millis in [10, 20, 40, 80, 160, 200, 200] {
        retry_after(&mut network, millis);
    }
    network.ends[0].links.add_name(1, "n1");
    network.run_until(&mut |ends| ends[0].links.is_connected(1));
    network.ends[0].links.set_address(1, None);
    retry_after(&mut network, 10);
    network.run_until(&mut |ends| ends[0].links.is_connected(1));
}

#[test]
fn a_dial_without_a_reply_times_out() {
    let mut network = Network::new(&[1]);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    network.ends[0].links.set_address(0, silent.local_addr().ok());
    network.advance(Duration::ZERO);
    network.advance(HANDSHAKE_TIMEOUT);
    assert_eq!(network.ends[0].links.peer_mut(0).unwrap().dial_at, Some(network.now + MIN_BACKOFF));
}
