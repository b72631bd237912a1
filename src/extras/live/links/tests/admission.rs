//! Tests that only peers with the key, the version and the right names are admitted.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use super::super::handshake::{Credentials, HELLO_BYTES, REPLY_BYTES, confirm, identity};
use super::super::pending::HANDSHAKE_TIMEOUT;
use super::super::{MAX_STRANGERS, random_key};
use super::{Network, TIMEOUT, credentials};

impl Network {
    /// Opens a plain connection to node 0, and writes `bytes` to it.
    fn open(&self, bytes: &[u8]) -> TcpStream {
        let mut stream = TcpStream::connect(self.ends[0].address).unwrap();
        stream.write_all(bytes).unwrap();
        stream.set_nonblocking(true).unwrap();
        stream
    }

    /// Returns the node's next bytes, or none if it closes the connection.
    fn response(&mut self, mut stream: &TcpStream) -> Vec<u8> {
        let (deadline, mut buffer) = (Instant::now() + TIMEOUT, [0; 100]);
        loop {
            match stream.read(&mut buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.turn(Duration::from_millis(1)),
                result => return buffer[..result.unwrap_or(0)].to_vec(),
            }
            assert!(Instant::now() < deadline, "the connection stays open");
        }
    }

    /// Begins a handshake as node 1, and returns the connection, the hello and the unsent confirmation.
    fn greet(&mut self) -> (TcpStream, Vec<u8>, Vec<u8>) {
        let (state, hello) = credentials(1).hello(&identity(0, "n0")).unwrap();
        let mut stream = self.open(&[]);
        for part in hello.chunks(7) {
            stream.write_all(part).unwrap();
            self.turn(Duration::ZERO);
        }
        let (_, confirmation) = confirm(state, &self.response(&stream)).unwrap();
        (stream, hello, confirmation)
    }
}

#[test]
fn a_wrong_key_version_or_name_gets_no_response() {
    let mut network = Network::new(&[0]);
    for (case, initiator, responder, expected) in [
        ("all correct", credentials(1), "n0", REPLY_BYTES),
        ("key", Credentials { key: random_key().unwrap(), ..credentials(1) }, "n0", 0),
        ("version", Credentials { version: "0.0.1", ..credentials(1) }, "n0", 0),
        ("initiator's name", Credentials { identity: identity(1, "n2"), ..credentials(1) }, "n0", 0),
        ("unknown initiator", credentials(9), "n0", 0),
        ("responder's name", credentials(1), "n2", 0),
    ] {
        let stream = network.open(&initiator.hello(&identity(0, responder)).unwrap().1);
        assert_eq!(network.response(&stream).len(), expected, "{case}");
    }
    assert!(network.ends[0].changes.is_empty());
}

#[test]
fn every_byte_of_a_hello_is_authenticated_and_a_reply_fits_only_its_hello() {
    let responder = credentials(0);
    let (_, hello) = credentials(1).hello(&responder.identity).unwrap();
    for at in 0..HELLO_BYTES {
        let mut damaged = hello.clone();
        damaged[at] ^= 1 << (at % 8);
        assert!(responder.reply(&damaged).is_err(), "byte {at}");
    }
    let (other, _) = credentials(1).hello(&responder.identity).unwrap();
    assert!(confirm(other, &responder.reply(&hello).unwrap().2).is_err());
}

#[test]
fn a_replayed_handshake_does_not_displace_a_connection() {
    let mut network = Network::new(&[0, 1]);
    let (mut recorded, hello, confirmation) = network.greet();
    recorded.write_all(&confirmation).unwrap();
    network.run_until(&mut |ends| ends[0].links.is_connected(1));
    network.connect(1, 0);
    network.ends[0].changes.clear();

    let mut replay = network.open(&hello);
    assert_eq!(network.response(&replay).len(), REPLY_BYTES);
    network.assert_delivers(0, 1);
    replay.write_all(&confirmation).unwrap();
    assert!(network.response(&replay).is_empty());
    network.assert_delivers(1, 0);
    assert!(network.ends[0].changes.is_empty());
}

#[test]
fn a_delayed_handshake_does_not_displace_a_newer_connection() {
    let mut network = Network::new(&[0, 1]);
    let (mut delayed, _, confirmation) = network.greet();
    network.connect(1, 0);
    delayed.write_all(&confirmation).unwrap();
    assert!(network.response(&delayed).is_empty());
    network.assert_delivers(1, 0);
}

#[test]
fn a_stranger_is_dropped_at_its_deadline_even_if_it_keeps_sending() {
    let mut network = Network::new(&[0]);
    let mut stranger = network.open(b"GET");
    network.run_until(&mut |ends| ends[0].links.strangers.len() == 1);
    stranger.write_all(b" /").unwrap();
    network.advance(HANDSHAKE_TIMEOUT - Duration::from_nanos(1));
    assert_eq!(network.ends[0].links.strangers.len(), 1);
    assert!(network.ends[0].links.timeout().is_some());
    network.advance(Duration::from_nanos(1));
    assert!(network.response(&stranger).is_empty());
}

#[test]
fn the_oldest_strangers_make_room_for_a_peer() {
    let mut network = Network::new(&[0, 1]);
    let strangers: Vec<_> = (0..MAX_STRANGERS + 2).map(|_| network.open(&[])).collect();
    network.connect(1, 0);
    assert!(strangers[..3].iter().all(|stranger| network.response(stranger).is_empty()));
    assert_eq!(network.ends[0].links.strangers.len(), MAX_STRANGERS - 1);
}

#[test]
fn wildcard_addresses_are_refused() {
    for ip in ["0.0.0.0", "::", "::ffff:0.0.0.0"] {
        let error = Network::new(&[0]).ends[0].links.listen(ip.parse().unwrap()).unwrap_err();
        assert!(error.to_string().ends_with(&format!("wildcard address {ip}")));
    }
}

#[test]
fn each_key_is_new() {
    assert_ne!(random_key().unwrap(), random_key().unwrap());
}
