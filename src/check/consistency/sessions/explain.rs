//! Explains violations of session guarantees.
use super::super::reads_from::{INITIAL, Run};
use super::super::{Flaw, Model};

/// A write that had to be visible, with the operations that made it so and a description of them.
struct VisibleWrite {
    write: u32,
    through: Vec<u32>,
    explanation: String,
}

/// Builds the violation for a read that breaks the guarantee `model`.
pub(super) fn explain(run: &Run<'_>, model: Model, read: u32) -> Flaw {
    let source = run.source[read as usize];
    let older = |known: &VisibleWrite| {
        let same = source != INITIAL && run.slot[source as usize] == run.slot[known.write as usize];
        source == INITIAL || same && source < known.write
    };
    let earlier = run.starts[run.session[read as usize] as usize]..read;
    let found = match model {
        Model::ReadYourWrites => {
            own_writes(run, read, earlier.rev()).find(older).or_else(|| replaced(run, read))
        }
        Model::MonotonicReads => writes_read(run, read, earlier.rev()).find(older),
        Model::MonotonicWrites => preceding_writes(run, read, (earlier.start..=read).rev()).find(older),
        _ => writes_read_by_writers(run, read, (earlier.start..=read).rev()).find(older),
    };
    let Some(known) = found else { return Flaw::default() };
    let returns = match source {
        INITIAL => "returns the initial value".to_owned(),
        write => format!("returns the older {}", run.describe(write)),
    };
    let mut ops = vec![read, known.write];
    ops.extend((source != INITIAL).then_some(source));
    ops.extend(known.through);
    let mut culprits: Vec<u32> = Vec::new();
    for op in ops {
        if !culprits.contains(&run.rows[op as usize]) {
            culprits.push(run.rows[op as usize]);
        }
    }
    Flaw {
        anomaly: format!("no {model}"),
        reason: format!("{} {returns}, but {}.", run.describe(read), known.explanation),
        culprits,
        ..Flaw::default()
    }
}

fn same_key(run: &Run<'_>, a: u32, b: u32) -> bool {
    run.key[a as usize] == run.key[b as usize]
}

fn own_writes<'r>(
    run: &'r Run<'_>,
    read: u32,
    ops: impl Iterator<Item = u32> + 'r,
) -> impl Iterator<Item = VisibleWrite> + 'r {
    ops.filter(move |op| run.is_write(*op) && same_key(run, *op, read)).map(|write| VisibleWrite {
        write,
        through: vec![],
        explanation: format!("the same process had already executed {}", run.describe(write)),
    })
}

/// Explains a violation of read your writes in which the process, before its own write, had read the source
/// of `read` or a later write of that session.
fn replaced(run: &Run<'_>, read: u32) -> Option<VisibleWrite> {
    let source = run.source_of(read)?;
    if run.session[source as usize] == run.session[read as usize] {
        return None;
    }
    let start = run.starts[run.session[read as usize] as usize];
    let write = (start..read).rev().find(|op| run.is_write(*op) && same_key(run, *op, read))?;
    let later = |seen: u32| run.session[seen as usize] == run.session[source as usize] && seen >= source;
    let knew = (start..write).find(|op| run.source_of(*op).is_some_and(later))?;
    Some(VisibleWrite {
        write,
        through: [Some(knew), run.source_of(knew)].into_iter().flatten().collect(),
        explanation: format!(
            "the same process had already executed {}, after the older write became visible to it through {}",
            run.describe(write),
            run.describe(knew)
        ),
    })
}

fn writes_read<'r>(
    run: &'r Run<'_>,
    read: u32,
    ops: impl Iterator<Item = u32> + 'r,
) -> impl Iterator<Item = VisibleWrite> + 'r {
    ops.filter(move |op| same_key(run, *op, read)).filter_map(|op| {
        let write = run.source_of(op)?;
        let explanation = format!("the process had read {} before", run.describe(write));
        Some(VisibleWrite { write, through: vec![op], explanation })
    })
}

fn preceding_writes<'r>(
    run: &'r Run<'_>,
    read: u32,
    ops: impl Iterator<Item = u32> + 'r,
) -> impl Iterator<Item = VisibleWrite> + 'r {
    ops.filter_map(|op| Some((op, run.source_of(op)?))).flat_map(move |(op, later)| {
        let start = run.starts[run.session[later as usize] as usize];
        let writes = (start..later).rev().filter(move |it| run.is_write(*it) && same_key(run, *it, read));
        writes.map(move |write| VisibleWrite {
            write,
            through: vec![op, later],
            explanation: format!(
                "the process had read {}, which follows {} in its session",
                run.describe(later),
                run.describe(write)
            ),
        })
    })
}

fn writes_read_by_writers<'r>(
    run: &'r Run<'_>,
    read: u32,
    ops: impl Iterator<Item = u32> + 'r,
) -> impl Iterator<Item = VisibleWrite> + 'r {
    ops.filter_map(|op| Some((op, run.source_of(op)?))).flat_map(move |(op, later)| {
        let start = run.starts[run.session[later as usize] as usize];
        let reads = (start..later).rev().filter(move |it| same_key(run, *it, read));
        reads.filter_map(move |other| {
            let write = run.source_of(other)?;
            let explanation = format!(
                "the process had read {}, whose writer had read {} before",
                run.describe(later),
                run.describe(write)
            );
            Some(VisibleWrite { write, through: vec![op, later, other], explanation })
        })
    })
}
