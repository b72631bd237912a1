//! Seeded fuzz tests of the frame reader, with damaged ciphertext and with arbitrary plaintext.

use distlab_sim::{Purpose, Rng};
use snow::TransportState;

use super::super::MAX_MESSAGE_BYTES;
use super::super::frames::{FrameReader, FrameWriter, MAX_FRAME_BYTES};
use super::super::handshake::confirm;
use super::credentials;

/// Both ends of one direction. Cases share it, because a handshake takes longer than a case.
struct Session {
    sender: TransportState,
    receiver: TransportState,
    scratch: Vec<u8>,
    rng: Rng,
}

impl Session {
    fn for_seeds(count: u64, case: fn(&mut Session, u64)) {
        let (state, hello) = credentials(1).hello(&credentials(0).identity).unwrap();
        let (_, receiver, reply) = credentials(0).reply(&hello).unwrap();
        let (sender, _) = confirm(state, &reply).unwrap();
        let rng = |seed| Rng::stream(seed, Purpose::Node, 0, 0);
        let mut session = Session { sender, receiver, scratch: vec![0; MAX_FRAME_BYTES], rng: rng(0) };
        for seed in 0..count {
            session.rng = rng(seed);
            session.receiver.set_receiving_nonce(session.sender.sending_nonce());
            case(&mut session, seed);
        }
    }

    fn below(&mut self, limit: usize) -> usize {
        self.rng.below(limit as u64) as usize
    }

    fn bytes(&mut self, limit: usize) -> Vec<u8> {
        (0..self.below(limit)).map(|_| self.rng.next_u64() as u8).collect()
    }

    fn write(&mut self, messages: &[Vec<u8>]) -> Vec<u8> {
        let (mut writer, mut wire) = (FrameWriter::default(), Vec::new());
        messages.iter().for_each(|message| writer.push(message).unwrap());
        while writer.queued_bytes() > 0 {
            let bytes = writer.encrypt(&mut self.sender, &mut self.scratch).unwrap();
            let count = 1 + self.below(bytes.len());
            wire.extend_from_slice(&bytes[..count]);
            writer.consume(count);
        }
        wire
    }

    /// Feeds `wire` to a reader in random pieces, and returns the messages and whether it reported an error.
    fn read(&mut self, mut wire: &[u8]) -> (Vec<Vec<u8>>, bool) {
        let (mut reader, mut messages) = (FrameReader::default(), Vec::new());
        loop {
            match reader
                .pop(&mut self.receiver, &mut self.scratch, &mut |bytes| messages.push(bytes.to_vec()))
            {
                Ok(true) => {}
                Ok(false) if !wire.is_empty() => {
                    let limit = wire.len().min(1 << self.below(12));
                    reader.push(wire.split_off(..1 + self.below(limit)).unwrap());
                }
                result => return (messages, result.is_err()),
            }
        }
    }
}

#[test]
fn messages_share_frames_and_span_them_at_any_offset() {
    Session::for_seeds(12, |session, seed| {
        let messages = vec![vec![1; 65_505 + seed as usize], session.bytes(9), vec![], vec![2; 9]];
        let wire = session.write(&messages);
        let size_at = |at: usize| 2 + usize::from(u16::from_be_bytes([wire[at], wire[at + 1]]));
        assert_eq!([size_at(0), size_at(65_535)], [65_535, wire.len() - 65_535], "seed {seed}");
        assert!(session.read(&wire) == (messages, false), "seed {seed}");
    });
}

#[test]
fn exactly_the_frames_before_any_damage_are_delivered() {
    Session::for_seeds(1000, |session, seed| {
        let messages: Vec<_> = (0..4).map(|_| session.bytes(60)).collect();
        let frames: Vec<_> = messages.chunks(1).map(|message| session.write(message)).collect();
        let (mut damaged, index) = (frames.clone(), session.below(frames.len()));
        let at = session.below(frames[index].len());
        match session.below(6) {
            0 => damaged[index][at] ^= 1 << session.below(8),
            1 => damaged[index].truncate(at),
            2 => damaged[index] = session.bytes(100),
            3 => damaged[index][1] = session.below(20) as u8,
            4 => damaged.insert(index, frames[session.below(frames.len())].clone()),
            _ => damaged.swap(index, session.below(frames.len())),
        }
        // The padding completes a frame of any length, so that the reader must report an error.
        damaged.push(vec![0; MAX_FRAME_BYTES + 2]);
        let wire = damaged.concat();
        let intact = (1..=frames.len()).filter(|&count| wire.starts_with(&frames[..count].concat())).count();
        assert_eq!(session.read(&wire), (messages[..intact].to_vec(), true), "seed {seed}");
    });
}

#[test]
fn arbitrary_plaintext_in_frames_is_parsed_as_in_one_piece() {
    Session::for_seeds(500, |session, seed| {
        let byte = |_| if session.below(5) == 0 { session.below(6) as u8 } else { 0 };
        let plaintext: Vec<u8> = (0..seed % 64).map(byte).collect();
        let (mut wire, mut rest) = (Vec::new(), &plaintext[..]);
        while !rest.is_empty() {
            let part = rest.split_off(..session.below(rest.len() + 1)).unwrap();
            let length = session.sender.write_message(part, &mut session.scratch).unwrap();
            wire.extend((length as u16).to_be_bytes());
            wire.extend(&session.scratch[..length]);
        }
        let (mut messages, mut is_oversized, mut rest) = (Vec::new(), false, &plaintext[..]);
        while let Some(header) = rest.split_off(..4) {
            let length = u32::from_le_bytes(header.try_into().unwrap()) as usize;
            is_oversized = length > MAX_MESSAGE_BYTES;
            let Some(message) = rest.split_off(..length) else { break };
            messages.push(message.to_vec());
        }
        assert_eq!(session.read(&wire), (messages, is_oversized), "seed {seed}");
    });
}
