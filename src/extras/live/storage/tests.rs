//! Tests of storage on real files: torn and damaged logs, interrupted snapshots, and group commit.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, process, thread};

use distlab_sim::{Purpose, Rng};

use super::format::{PREFIX_LEN, Position, Reader, header, record};
use super::recovery::read_folder;
use super::store::{ROTATION_LEN, temporary};
use super::*;

const FOREVER: Duration = Duration::from_secs(3600);

/// A temporary folder.
struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        Self(std::env::temp_dir().join(format!("distlab storage {} {name}", process::id())))
    }

    fn store(&self) -> Store {
        Store::open(&self.0).unwrap().0
    }

    fn writer(&self, waits_for_sync: bool) -> Writer {
        Writer::start(self.store(), waits_for_sync, Box::new(|| ()))
    }

    /// Recovers, and returns the snapshot followed by all records.
    fn state(&self) -> Vec<u8> {
        let Recovered { snapshot, records } = Store::open(&self.0).unwrap().1;
        [snapshot.unwrap_or_default(), records.concat()].concat()
    }

    fn files(&self) -> BTreeMap<String, Vec<u8>> {
        let entries = fs::read_dir(&self.0).unwrap().map(Result::unwrap);
        entries.map(|it| (it.file_name().into_string().unwrap(), fs::read(it.path()).unwrap())).collect()
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let _ = fs::remove_file(self.0.join(name)); // ext4 flushes a file that is rewritten in place
        fs::write(self.0.join(name), bytes).unwrap();
    }

    fn assert_refused(&self, name: &str) {
        let before = self.files();
        let error = Store::open(&self.0).err().expect("the damage is found").to_string();
        assert!(error.contains(&format!("/{name} is damaged at offset ")), "{error}");
        assert_eq!(self.files(), before);
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn commit(store: &mut Store, body: &[u8]) {
    store.log.append(body).unwrap();
    store.mark_synced(store.end()).unwrap();
}

fn wait_until(holds: impl Fn() -> bool) {
    for _ in 0..60_000 {
        if holds() {
            return;
        }
        thread::sleep(Duration::from_millis(1));
    }
    panic!("the condition did not hold within a minute");
}

fn append_durably(writer: &Writer, bytes: &[u8]) {
    let ticket = writer.append(bytes);
    wait_until(|| writer.durable().unwrap() == ticket);
}

fn random_bytes(rng: &mut Rng) -> Vec<u8> {
    (0..rng.below(40)).map(|_| rng.next_u64() as u8).collect()
}

#[test]
fn a_record_is_length_checksum_and_body() {
    let checksum = xxhash_rust::xxh3::xxh3_64(b"\x02\0\0\0ab").to_le_bytes();
    assert_eq!(record(b"ab").unwrap(), [&b"\x02\0\0\0"[..], &checksum, b"ab"].concat());
    assert_eq!(Reader::new(&[0; 64]).next(), None);
}

#[test]
fn fuzzed_logs_give_their_intact_prefix_or_the_offset_of_synced_damage() {
    let folder = Folder::new("fuzz");
    folder.store();
    let (mut torn, mut refused) = (0, 0);
    for seed in 0..2000 {
        let rng = &mut Rng::stream(seed, Purpose::Disk, 0, 0);
        let bodies: Vec<_> = (0..rng.below(8)).map(|_| random_bytes(rng)).collect();
        let mut original = record(&header(0)).unwrap();
        let mut ends = vec![original.len()];
        for body in &bodies {
            original.extend(record(body).unwrap());
            ends.push(original.len());
        }
        let synced = ends[rng.below(ends.len() as u64) as usize];
        let mut log = original.clone();
        let at = rng.below(log.len() as u64) as usize;
        match rng.below(6) {
            0 => log.truncate(at),
            1 => log[at] ^= 1 << rng.below(8),
            2 => log[at..].fill(0),
            3 => log[at..].fill(0xff),
            4 => drop(log.splice(at..at, random_bytes(rng))),
            _ => log.extend(random_bytes(rng)),
        }
        folder.write(LOG, &log);
        folder.write(SYNCED, &record(&Position { generation: 0, offset: synced as u64 }.encode()).unwrap());

        ends.retain(|&end| log.starts_with(&original[..end]));
        let intact = ends.last().copied().unwrap_or(0);
        match read_folder(&folder.0) {
            Ok(contents) if intact >= synced => {
                assert_eq!(contents.recovered.records, bodies[..ends.len() - 1], "seed {seed}");
                assert_eq!(contents.log_len, Some(intact as u64), "seed {seed}");
                torn += 1;
            }
            Err(Error::Damaged { offset, .. }) if intact < synced && offset == intact as u64 => refused += 1,
            other => panic!("seed {seed}: {intact} bytes intact, {synced} synced: {:?}", other.err()),
        }
    }
    assert!(torn > 200 && refused > 200, "{torn} torn, {refused} refused");
}

#[test]
fn any_changed_missing_or_outdated_durable_data_is_refused_and_left_alone() {
    let folder = Folder::new("damage");
    let mut store = folder.store();
    store.rotate(b"a").unwrap();
    let outdated = folder.files();
    store.rotate(b"ab").unwrap();
    commit(&mut store, b"c");
    trim(&folder.0).unwrap();
    for name in [LOG, SNAPSHOT] {
        let original = &folder.files()[name];
        for at in 0..original.len() {
            let mut flipped = original.clone();
            flipped[at] ^= 1;
            for damaged in [&flipped, &original[..at], &outdated[name]] {
                folder.write(name, damaged);
                cut_to_synced(&folder.0).unwrap();
                folder.assert_refused(name);
            }
        }
        fs::remove_file(folder.0.join(name)).unwrap();
        folder.assert_refused(name);
        folder.write(name, original);
    }
    assert_eq!(folder.state(), b"abc");
}

#[test]
fn a_record_after_a_torn_one_never_comes_back() {
    let folder = Folder::new("gap");
    let mut store = folder.store();
    let start = store.log.len as usize;
    store.log.append(b"a").unwrap();
    store.log.append(b"b").unwrap();
    let mut log = folder.files()[LOG].clone();
    log[start + PREFIX_LEN] = 0;
    folder.write(LOG, &log);
    let mut store = folder.store();
    assert_eq!(folder.files()[LOG].len(), start);
    commit(&mut store, b"c");
    assert_eq!(folder.state(), b"c");
}

#[test]
fn a_lagging_or_torn_synced_length_loses_nothing_and_is_repaired() {
    let folder = Folder::new("lag");
    let mut store = folder.store();
    let lagging = &folder.files()[SYNCED];
    commit(&mut store, b"a");
    for synced in [lagging, &lagging[..9], &[], &[0xff; 100]] {
        folder.write(SYNCED, synced);
        folder.store().log.append(b"unsynced").unwrap();
        cut_to_synced(&folder.0).unwrap();
        assert_eq!(folder.state(), b"a");
    }
}

#[test]
fn without_a_synced_length_any_damage_is_refused() {
    let folder = Folder::new("unmarked");
    let mut store = folder.store();
    let start = store.log.len as usize;
    commit(&mut store, b"a");
    commit(&mut store, b"b");
    let mut log = folder.files()[LOG].clone();
    log[start + PREFIX_LEN] ^= 1;
    folder.write(LOG, &log);
    folder.write(SYNCED, &[]);
    folder.assert_refused(LOG);
}

#[test]
fn a_kill_at_any_step_of_a_snapshot_loses_and_repeats_nothing() {
    for generation in 0..2 {
        for unfinished in [SNAPSHOT, LOG, SYNCED] {
            let folder = Folder::new("steps");
            let mut store = folder.store();
            (0..generation).for_each(|_| store.rotate(b"").unwrap());
            commit(&mut store, b"ab");
            let synced = &folder.files()[SYNCED];
            if unfinished == SYNCED {
                store.rotate(b"ab").unwrap();
                folder.write(SYNCED, synced);
            } else {
                // A folder in the place of the temporary file stops the rotation at that step.
                let path = temporary(&folder.0, unfinished);
                fs::create_dir(&path).unwrap();
                store.rotate(b"ab").unwrap_err();
                fs::remove_dir(&path).unwrap();
                fs::write(&path, [7; 99]).unwrap();
            }
            cut_to_synced(&folder.0).unwrap();
            commit(&mut folder.store(), b"c");
            cut_to_synced(&folder.0).unwrap();
            assert_eq!(folder.state(), b"abc", "{unfinished} after generation {generation}");
            assert!(!temporary(&folder.0, unfinished).exists());
        }
    }
}

#[test]
fn random_appends_snapshots_and_crashes_keep_a_prefix_with_all_durable_appends() {
    let folder = Folder::new("model");
    let mut state = Vec::new();
    for seed in 0..20 {
        let rng = &mut Rng::stream(seed, Purpose::Disk, 0, 0);
        let writer = folder.writer(true);
        let mut len_at_ticket = vec![state.len()];
        for _ in 0..rng.below(60) {
            let bytes = random_bytes(rng);
            let ticket = writer.append(&bytes);
            state.extend(bytes);
            len_at_ticket.push(state.len());
            match rng.below(15) {
                0 => writer.snapshot(state.clone()),
                1 => writer.set_delay(Duration::from_millis(rng.below(2))),
                2 => wait_until(|| writer.durable().unwrap() == ticket),
                _ => (),
            }
        }
        let durable = writer.durable().unwrap() as usize;
        drop(writer);
        cut_to_synced(&folder.0).unwrap();
        let recovered = folder.state();
        assert!(state.starts_with(&recovered), "seed {seed}");
        assert!(len_at_ticket[durable..].contains(&recovered.len()), "seed {seed}");
        state = recovered;
    }
    assert!(state.len() > 1000);
}

#[test]
fn appends_during_a_sync_share_one_record_and_one_sync() {
    let folder = Folder::new("group");
    let (resume, paused) = mpsc::channel::<()>();
    let wake = move || _ = paused.recv_timeout(Duration::from_secs(60));
    let writer = Writer::start(folder.store(), true, Box::new(wake));
    append_durably(&writer, b"");
    assert_eq!([writer.append(b"a"), writer.append(b"b"), writer.durable().unwrap()], [2, 3, 1]);
    drop(resume);
    wait_until(|| writer.durable().unwrap() == 3);
    assert_eq!(writer.syncs(), 2);
    assert_eq!(read_folder(&folder.0).unwrap().recovered.records, [b"ab"]);
}

#[test]
fn unsynced_appends_survive_a_kill_but_not_a_cut() {
    for waits_for_sync in [true, false] {
        let folder = Folder::new("unsynced");
        let writer = folder.writer(waits_for_sync);
        writer.append(b"a");
        wait_until(|| writer.syncs() == 1);
        writer.set_delay(FOREVER);
        writer.append(b"b");
        writer.append(b"c\0");
        assert_eq!(writer.durable().unwrap(), if waits_for_sync { 1 } else { 3 });
        drop(writer);
        trim(&folder.0).unwrap();
        assert!(folder.files()[LOG].ends_with(b"c\0"));
        cut_to_synced(&folder.0).unwrap();
        assert_eq!(folder.state(), b"a");
    }
}

#[test]
fn a_snapshot_is_wanted_once_the_log_exceeds_16_mb_and_twice_the_last() {
    let folder = Folder::new("rotation");
    let mut store = folder.store();
    store.log.len = ROTATION_LEN;
    let writer = Writer::start(store, true, Box::new(|| ()));
    assert!(!writer.wants_snapshot());
    append_durably(&writer, b"a");
    assert!(writer.wants_snapshot());
    writer.snapshot(vec![0; 9_000_000]);
    append_durably(&writer, b"b");
    assert!(!writer.wants_snapshot());
    drop(writer);
    let mut store = folder.store();
    for (len, wanted) in [(18_000_000, false), (18_000_001, true)] {
        store.log.len = len;
        assert_eq!(store.wants_snapshot(), wanted);
    }
}

#[test]
fn a_failed_write_is_reported_and_never_retried() {
    for waits_for_sync in [true, false] {
        let folder = Folder::new("failure");
        let mut store = folder.store();
        commit(&mut store, b"a");
        let obstacle = temporary(&folder.0, SNAPSHOT);
        fs::create_dir(&obstacle).unwrap();
        let (wake, woken) = mpsc::channel();
        let writer = Writer::start(store, waits_for_sync, Box::new(move || _ = wake.send(())));
        writer.snapshot(b"a".to_vec());
        writer.append(b"b");
        woken.recv_timeout(Duration::from_secs(60)).unwrap();
        fs::remove_dir(&obstacle).unwrap();
        writer.append(b"c");
        assert!(writer.durable().unwrap_err().to_string().contains("snapshot.new"));
        drop(writer);
        assert_eq!(folder.state(), b"a");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_failed_sync_acknowledges_nothing() {
    let folder = Folder::new("sync");
    let mut store = folder.store();
    // This device accepts writes, and refuses syncs.
    store.log.file = std::sync::Arc::new(log::NamedFile::open(Path::new("/dev/null")).unwrap());
    let before = folder.files();
    let writer = Writer::start(store, true, Box::new(|| ()));
    writer.append(b"a");
    wait_until(|| !matches!(writer.durable(), Ok(0)));
    assert!(matches!(writer.durable(), Err(Error::Io { action: "sync", .. })));
    assert_eq!(folder.files(), before);
}

#[test]
fn a_folder_is_private_and_wipes_and_probes_leave_no_state() {
    let folder = Folder::new("wipe");
    wipe(&folder.0).unwrap();
    folder.store().rotate(b"a").unwrap();
    assert_eq!(fs::metadata(&folder.0).unwrap().permissions().mode() & 0o777, 0o700);
    folder.write("stderr", b"kept");
    wipe(&folder.0).unwrap();
    let samples = sync_probe(&folder.0, Duration::from_millis(20), Duration::ZERO).unwrap();
    assert!(matches!(samples[..], [20_000_000..=u64::MAX]));
    assert_eq!(Vec::from_iter(folder.files().into_keys()), ["stderr"]);
    assert_eq!(folder.state(), b"");
}
