//! Tests of the search for stale reads: known answers, and a comparison with a direct search on random runs.
use super::*;
use crate::consistency::arbitrary::Rng;

fn stale(run: &Run, files: &[File]) -> Vec<usize> {
    let budget = Budget::default();
    let check = Check::new(run, &budget).expect("no limit");
    let needed: Vec<File> = files.iter().filter(|it| check.paths().contains(&&*it.path)).cloned().collect();
    check.finish(&needed, &budget).expect("no limit")
}

/// Returns reads of version 1 of chunk 7 at the times 1, 2 and 3.
fn reads(path: &str) -> Vec<Read> {
    [1.0, 2.0, 3.0].map(|invoked| Read { path: path.into(), invoked, chunks: vec![(7, 1)] }).into()
}

fn file(path: &str, deleted: f64, chunk: u64) -> File {
    File { path: path.into(), deleted, chunks: vec![chunk] }
}

#[test]
fn a_version_is_stale_after_it_was_superseded() {
    let versions = vec![Version { chunk: 7, number: 2, time: 2.0 }];
    let run = Run { versions, reads: reads("/f"), ..Run::default() };
    assert_eq!(stale(&run, &[]), [2]);
    assert!(Check::new(&run, &Budget::default()).unwrap().paths().is_empty());
}

#[test]
fn a_chunk_is_stale_once_a_copy_has_replaced_it() {
    let replacements = vec![Replacement { copy: 8, original: 7, time: 2.0 }];
    let mut run = Run { replacements, reads: reads("/f"), ..Run::default() };
    assert_eq!(stale(&run, &[file("/f", f64::INFINITY, 8)]), [1, 2]);
    run.replacements.push(Replacement { copy: 7, original: 8, time: 2.0 });
    assert_eq!(stale(&run, &[file("/f", f64::INFINITY, 8)]), [1, 2], "a cycle of copies");
}

#[test]
fn a_path_is_stale_once_its_file_was_renamed_or_deleted() {
    let run = |path: &str, to: Option<&str>| Run {
        moves: vec![Move { path: path.into(), to: to.map(Into::into), completed: 2.0 }],
        reads: reads("/dir/f"),
        ..Run::default()
    };
    assert_eq!(stale(&run("/dir", Some("/e")), &[file("/e/f", f64::INFINITY, 7)]), [1, 2]);
    assert_eq!(stale(&run("/di", Some("/e")), &[file("/dir/f", f64::INFINITY, 7)]), [0; 0]);
    assert_eq!(stale(&run("/dir/f", None), &[file("/dir/f", 2.0, 7)]), [1, 2]);
    assert_eq!(stale(&run("/dir/f", None), &[]), [1, 2], "the trash has been emptied");
}

#[test]
fn both_phases_can_be_stopped() {
    let replacements = vec![Replacement { copy: 8, original: 7, time: 2.0 }];
    let run = Run { replacements, reads: vec![reads("/f")[0].clone(); 5_000], ..Run::default() };
    let stopped = Budget { stop: &|| true, ..Budget::default() };
    assert!(Check::new(&run, &stopped).is_err());
    assert_eq!(Check::new(&run, &Budget::default()).unwrap().finish(&[], &stopped), Err(Exhausted));
}

/// Decides one read by scanning the whole run.
fn is_stale(run: &Run, files: &[File], read: &Read) -> bool {
    let earlier = || run.versions.iter().filter(|it| it.time < read.invoked);
    if read.chunks.iter().any(|&(chunk, number)| earlier().any(|it| it.chunk == chunk && it.number > number))
    {
        return true;
    }
    let (mut path, mut was_moved) = (read.path.clone(), false);
    for it in &run.moves {
        if format!("{path}/").starts_with(&format!("{}/", it.path)) {
            match &it.to {
                _ if it.completed <= read.invoked => was_moved = true,
                Some(to) => path = format!("{to}{}", &path[it.path.len()..]),
                None => {}
            }
        }
    }
    let files: Vec<_> = files.iter().filter(|it| it.path == path && it.deleted > read.invoked).collect();
    let mut current = Vec::new();
    for mut chunk in files.iter().flat_map(|it| it.chunks.clone()) {
        current.push(chunk);
        while let Some(it) = run.replacements.iter().rfind(|it| it.copy == chunk)
            && it.time > read.invoked
        {
            chunk = it.original;
            current.push(chunk);
        }
    }
    let files_changed = !run.moves.is_empty() || !run.replacements.is_empty();
    files_changed && (was_moved || !files.is_empty()) && read.chunks.iter().any(|it| !current.contains(&it.0))
}

fn random_run(rng: &mut Rng) -> (Run, Vec<File>) {
    const PATHS: [&str; 6] = ["/a", "/a/a", "/a/é", "/aa", "/é", "/é/a"];
    let (mut run, mut files) = (Run::default(), Vec::new());
    for _ in 0..rng.below(40) {
        let [path, to] = [(); 2].map(|()| PATHS[rng.below(6) as usize].to_owned());
        let (time, chunk, number) = (rng.below(8) as f64, rng.below(5), rng.below(3));
        match rng.below(10) {
            0 => run.versions.push(Version { chunk, number, time }),
            1 => run.replacements.push(Replacement { copy: chunk + 1 + number, original: chunk, time }),
            2 | 3 => run.moves.push(Move { path, to: rng.percent(70).then_some(to), completed: time }),
            4..=6 => files.push(File { path, deleted: 2.0 * time, chunks: vec![chunk, rng.below(7)] }),
            _ => {
                let chunks = (chunk..chunk + rng.below(3)).map(|it| (it, number)).collect();
                run.reads.push(Read { path, invoked: time, chunks });
            }
        }
    }
    (run, files)
}

#[test]
fn random_runs_have_the_stale_reads_of_a_direct_search() {
    let (mut found, mut reads) = (0, 0);
    for seed in 0..2_000 {
        let (run, files) = random_run(&mut Rng::new(seed));
        let expected: Vec<_> =
            (0..run.reads.len()).filter(|it| is_stale(&run, &files, &run.reads[*it])).collect();
        assert_eq!(stale(&run, &files), expected, "seed {seed}");
        (found, reads) = (found + expected.len(), reads + run.reads.len());
    }
    assert!((reads / 5..reads * 4 / 5).contains(&found), "{found} of {reads} reads are stale");
}
