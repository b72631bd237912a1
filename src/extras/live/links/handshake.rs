//! The Noise handshake with which both ends of a connection prove that they have the run's key.
//!
//! 1. The initiator sends a *hello*. The prologue binds the version and the responder's name, and the encrypted
//!    payload binds the initiator's number and name.
//! 2. The responder sends a *reply*, if the hello is authentic.
//! 3. The initiator sends a *confirmation*: an empty transport message. A recorded hello can be replayed, so the
//!    responder trusts the connection only after this step, which needs the initiator's ephemeral key.
//!
//! All three have fixed sizes, so no unauthenticated byte is ever parsed.

use std::io;

use snow::{Builder, HandshakeState, TransportState};
use xxhash_rust::xxh3::xxh3_128;

use super::PeerId;

const PATTERN: &str = "Noise_NNpsk0_25519_ChaChaPoly_BLAKE2s";
const PUBLIC_KEY_BYTES: usize = 32;
pub(super) const TAG_BYTES: usize = 16;
pub(super) const HELLO_BYTES: usize = PUBLIC_KEY_BYTES + size_of::<Identity>() + TAG_BYTES;
pub(super) const REPLY_BYTES: usize = PUBLIC_KEY_BYTES + TAG_BYTES;
pub(super) const CONFIRMATION_BYTES: usize = TAG_BYTES;

/// The secret that all processes of one run share.
pub type Key = [u8; 32];

/// Draws a key from the operating system's random number generator.
pub fn random_key() -> io::Result<Key> {
    let mut key = Key::default();
    getrandom::fill(&mut key).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(key)
}

/// A peer's number and name, at a fixed size.
pub(super) type Identity = [u8; 20];

/// Returns the identity of a peer. The hash need not be cryptographic, because all holders of the key are trusted.
pub(super) fn identity(peer: PeerId, name: &str) -> Identity {
    let mut identity = Identity::default();
    identity[..4].copy_from_slice(&peer.to_le_bytes());
    identity[4..].copy_from_slice(&xxh3_128(name.as_bytes()).to_le_bytes());
    identity
}

/// The inputs of one process to its handshakes.
pub(super) struct Credentials {
    pub key: Key,
    pub version: &'static str,
    pub identity: Identity,
}

impl Credentials {
    fn prologue(&self, responder: &Identity) -> Vec<u8> {
        [b"distlab ", self.version.as_bytes(), responder].concat()
    }

    fn builder<'a>(&'a self, prologue: &'a [u8]) -> Result<Builder<'a>, snow::Error> {
        Builder::new(PATTERN.parse()?).psk(0, &self.key)?.prologue(prologue)
    }

    /// Starts a handshake, and returns its state and the hello.
    pub fn hello(&self, responder: &Identity) -> Result<(HandshakeState, Vec<u8>), snow::Error> {
        let mut state = self.builder(&self.prologue(responder))?.build_initiator()?;
        let mut hello = vec![0; HELLO_BYTES];
        state.write_message(&self.identity, &mut hello)?;
        Ok((state, hello))
    }

    /// Authenticates a hello, and returns its sender, the session's cipher and the reply.
    pub fn reply(&self, hello: &[u8]) -> Result<(Identity, TransportState, Vec<u8>), snow::Error> {
        let mut state = self.builder(&self.prologue(&self.identity))?.build_responder()?;
        let mut initiator = Identity::default();
        state.read_message(hello, &mut initiator)?;
        let mut reply = vec![0; REPLY_BYTES];
        state.write_message(&[], &mut reply)?;
        Ok((initiator, state.into_transport_mode()?, reply))
    }
}

/// Authenticates a reply, and returns the session's cipher and the confirmation.
pub(super) fn confirm(
    mut state: HandshakeState,
    reply: &[u8],
) -> Result<(TransportState, Vec<u8>), snow::Error> {
    state.read_message(reply, &mut [])?;
    let mut cipher = state.into_transport_mode()?;
    let mut confirmation = vec![0; CONFIRMATION_BYTES];
    cipher.write_message(&[], &mut confirmation)?;
    Ok((cipher, confirmation))
}
