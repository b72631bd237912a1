//! Builds Adya's dependency graph from known version orders.
use super::super::graph::{Dependency, Links};
use super::versions::Versions;
use crate::consistency::history::History;

/// Readers of the last known version of a key are linked directly to the writers whose writes were never read
/// if either group has at most this many members. Otherwise the links go through helper nodes.
const MAX_DIRECT_LINKS: usize = 4;

/// Returns all `wr`, `ww` and `rw` links, and the session links if `sessions` is set. Takes O(accesses).
///
/// A link to the next version suffices, because later versions are reachable from it. Unread writes come
/// after the last known version of their key, in an unknown order. No other link depends on that order, so
/// any acyclic graph stays acyclic if they are ordered by commit. Only snapshot isolation constrains them
/// further: see [`super::snapshot`].
pub(super) fn links(history: &History, versions: &Versions, sessions: bool) -> Links {
    let mut links = Links::new(versions.committed.len());
    links.links.reserve(2 * history.accesses.key.len() + versions.committed.len());
    for cell in 0..versions.cells() {
        let key = versions.keys[cell];
        let chain = versions.chain(cell);
        for pair in chain.windows(2) {
            links.add(pair[0], pair[1], Dependency::WriteWrite, key);
        }
        if let Some(last) = chain.last() {
            for unread in versions.unread(cell) {
                links.add(*last, *unread, Dependency::WriteWrite, key);
            }
        }
    }
    let mut last_readers: Vec<(u32, u32)> = vec![];
    for reader in 0..links.transactions {
        for (_, cell, version) in versions.reads(history, reader) {
            let (key, chain) = (versions.keys[cell], versions.chain(cell));
            if let Some(writer) = versions.writer(cell, version) {
                links.add(writer, reader, Dependency::WriteRead, key);
            }
            match chain.get(version as usize) {
                Some(next) => links.add(reader, *next, Dependency::ReadWrite, key),
                None if versions.unread(cell).is_empty() => {}
                None => last_readers.push((cell as u32, reader)),
            }
        }
    }
    last_readers.sort_unstable();
    last_readers.dedup();
    for group in last_readers.chunk_by(|one, other| one.0 == other.0) {
        let cell = group[0].0 as usize;
        link_to_unread_writers(&mut links, group, versions.unread(cell), versions.keys[cell]);
    }
    if sessions {
        links.add_sessions(history, &versions.committed);
    }
    links
}

/// Adds an `rw` path from each reader of a key's last known version to each other transaction whose write to
/// that key was never read.
///
/// If both groups are large, the paths go through two chains of helper nodes: `until[i]` reaches the writers
/// up to `i`, and `since[i]` those from `i` on.
fn link_to_unread_writers(links: &mut Links, readers: &[(u32, u32)], writers: &[u32], key: u32) {
    let kind = Dependency::ReadWrite;
    if readers.len().min(writers.len()) <= MAX_DIRECT_LINKS {
        for (_, reader) in readers {
            writers.iter().for_each(|writer| links.add(*reader, *writer, kind, key));
        }
        return;
    }
    let until: Vec<u32> = writers.iter().map(|_| links.helper()).collect();
    let since: Vec<u32> = writers.iter().map(|_| links.helper()).collect();
    for (i, writer) in writers.iter().enumerate() {
        links.add(until[i], *writer, kind, key);
        links.add(since[i], *writer, kind, key);
        if i > 0 {
            links.add(until[i], until[i - 1], kind, key);
            links.add(since[i - 1], since[i], kind, key);
        }
    }
    for (_, reader) in readers {
        match writers.binary_search(reader) {
            Err(_) => links.add(*reader, since[0], kind, key),
            Ok(i) => {
                if i > 0 {
                    links.add(*reader, until[i - 1], kind, key);
                }
                if i + 1 < writers.len() {
                    links.add(*reader, since[i + 1], kind, key);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_reach_all_unread_writers_except_themselves() {
        let writers: Vec<u32> = (0..20).filter(|it| it % 3 > 0).collect();
        let readers: Vec<(u32, u32)> = (5..25).map(|reader| (0, reader)).collect();
        let mut links = Links::new(25);
        link_to_unread_writers(&mut links, &readers, &writers, 1);
        assert!(links.links.len() < readers.len() * writers.len() / 2, "{}", links.links.len());
        for (_, reader) in readers {
            let mut reached = vec![reader];
            let mut next = 0;
            while let Some(from) = reached.get(next).copied() {
                if next == 0 || links.is_helper(from) {
                    reached.extend(links.links.iter().filter(|it| it.from == from).map(|it| it.to));
                }
                next += 1;
            }
            let mut found: Vec<u32> =
                reached[1..].iter().copied().filter(|it| !links.is_helper(*it)).collect();
            found.sort_unstable();
            found.dedup();
            let others: Vec<u32> = writers.iter().copied().filter(|writer| *writer != reader).collect();
            assert_eq!(found, others);
        }
    }
}
