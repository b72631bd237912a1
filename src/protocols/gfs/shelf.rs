//! The replicas of a server: thousands of them, in order, and shared with forks until one of them changes.
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use distlab_sim::SortedMap;
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::disk::Replica;
use super::names::Handle;

/// How many replicas lie in one piece of memory at most.
const BOARD: usize = 128;

/// Replicas by chunk, in order: boards that are never empty, and the first chunk of each.
#[derive(Clone, Debug, Default)]
pub struct Shelf {
    boards: Vec<Arc<Vec<(Handle, Replica)>>>,
    firsts: Vec<Handle>,
    len: usize,
}

impl Shelf {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The board on which a chunk is, or would be.
    fn board(&self, handle: Handle) -> usize {
        self.firsts.partition_point(|it| *it <= handle).saturating_sub(1)
    }

    /// The replica of a chunk.
    pub fn get(&self, handle: &Handle) -> Option<&Replica> {
        let board = self.boards.get(self.board(*handle))?;
        let place = board.binary_search_by_key(handle, |it| it.0).ok()?;
        Some(&board[place].1)
    }

    /// Puts a replica where it belongs. Returns the one that was there.
    pub fn insert(&mut self, handle: Handle, replica: Replica) -> Option<Replica> {
        let at = self.board(handle);
        if self.boards.is_empty() {
            self.boards.push(Arc::default());
            self.firsts.push(handle);
        }
        let board = Arc::make_mut(&mut self.boards[at]);
        let place = match board.binary_search_by_key(&handle, |it| it.0) {
            Ok(place) => return Some(std::mem::replace(&mut board[place].1, replica)),
            Err(place) => place,
        };
        self.len += 1;
        if board.len() < BOARD {
            board.insert(place, (handle, replica));
        } else {
            // Chunks that are made one after the other fill boards.
            let mut rest = board.split_off(if place == BOARD { BOARD } else { BOARD / 2 });
            match place.checked_sub(board.len()) {
                Some(place) => rest.insert(place, (handle, replica)),
                None => board.insert(place, (handle, replica)),
            }
            self.firsts.insert(at + 1, rest[0].0);
            self.boards.insert(at + 1, Arc::new(rest));
        }
        self.firsts[at] = self.boards[at][0].0;
        None
    }

    /// Takes the replica of a chunk away.
    pub fn remove(&mut self, handle: &Handle) -> Option<Replica> {
        let at = self.board(*handle);
        let place = self.boards.get(at)?.binary_search_by_key(handle, |it| it.0).ok()?;
        let board = Arc::make_mut(&mut self.boards[at]);
        let (_, replica) = board.remove(place);
        self.len -= 1;
        match board.first() {
            Some((first, _)) => self.firsts[at] = *first,
            None => {
                self.boards.remove(at);
                self.firsts.remove(at);
            }
        }
        Some(replica)
    }

    /// All of them, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Handle, &Replica)> {
        self.boards.iter().flat_map(|it| it.iter()).map(|(handle, replica)| (handle, replica))
    }

    /// All of them: those behind a chunk, and then the others.
    pub fn iter_after(&self, handle: Handle) -> impl Iterator<Item = (&Handle, &Replica)> {
        let at = self.board(handle);
        let board = self.boards.get(at).map_or(&[][..], |it| it);
        let (before, behind) = board.split_at(board.partition_point(|it| it.0 <= handle));
        let (first, rest) = self.boards.split_at(at);
        let others = rest.iter().skip(1).chain(first).flat_map(|it| it.iter());
        behind.iter().chain(others).chain(before).map(|(handle, replica)| (handle, replica))
    }

    /// Replicas that come in order, each of another chunk.
    pub fn of_sorted(all: impl IntoIterator<Item = (Handle, Replica)>) -> Self {
        let (mut shelf, mut all) = (Self::default(), all.into_iter());
        loop {
            let mut board = Vec::with_capacity(all.size_hint().1.map_or(BOARD, |it| it.min(BOARD)));
            board.extend(all.by_ref().take(BOARD));
            let Some((first, _)) = board.first() else { return shelf };
            shelf.len += board.len();
            shelf.firsts.push(*first);
            shelf.boards.push(Arc::new(board));
        }
    }
}

// What is equal, and in which order, does not hang on how replicas lie on boards.
impl PartialEq for Shelf {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}
impl Eq for Shelf {}
impl PartialOrd for Shelf {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Shelf {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.iter().cmp(other.iter())
    }
}
impl Hash for Shelf {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        self.iter().for_each(|it| it.hash(state));
    }
}

/// As a map.
impl Serialize for Shelf {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        for (handle, replica) in self.iter() {
            map.serialize_entry(handle, replica)?;
        }
        map.end()
    }
}
impl<'de> Deserialize<'de> for Shelf {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        SortedMap::deserialize(deserializer).map(Self::of_sorted)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn replica(version: u32) -> Replica {
        Replica { version, ..Replica::default() }
    }

    proptest! {
        /// Against the obvious: an ordered map.
        #[test]
        fn is_what_a_map_would_be(begin in 0u64..600, script in prop::collection::vec((0u64..700, 0u32..4), 0..800)) {
            let mut plain: BTreeMap<Handle, Replica> = (0..begin).map(|it| (it, replica(9))).collect();
            let mut shelf = Shelf::of_sorted(plain.clone());
            for (handle, version) in script {
                if version == 0 {
                    prop_assert_eq!(shelf.remove(&handle), plain.remove(&handle));
                } else {
                    prop_assert_eq!(shelf.insert(handle, replica(version)), plain.insert(handle, replica(version)));
                }
                prop_assert_eq!(shelf.get(&handle), plain.get(&handle));
                prop_assert_eq!((shelf.len(), shelf.is_empty()), (plain.len(), plain.is_empty()));
            }
            prop_assert!(shelf.iter().eq(&plain));
            prop_assert!(shelf.boards.iter().all(|it| (1..=BOARD).contains(&it.len())));
            for from in (0..700).step_by(50) {
                prop_assert!(shelf.iter_after(from).eq(plain.range(from + 1..).chain(plain.range(..=from))));
            }
            prop_assert_eq!(&shelf, &Shelf::of_sorted(plain.clone()));
            prop_assert_eq!(distlab_sim::Fingerprint::of(&shelf), distlab_sim::Fingerprint::of(&plain));
            let saved = postcard::to_stdvec(&plain).unwrap();
            prop_assert_eq!(&postcard::to_stdvec(&shelf).unwrap(), &saved);
            prop_assert_eq!(postcard::from_bytes::<Shelf>(&saved).unwrap(), shelf);
        }
    }
}
