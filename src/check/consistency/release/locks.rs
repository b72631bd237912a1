//! Finds the critical sections of each lock and checks mutual exclusion.
use super::super::history::Kind;
use super::super::reads_from::{NONE, Run};
use super::Flaw;

/// A critical section, from an acquire to the matching release.
#[derive(Clone, Copy, Debug)]
struct Section {
    lock: u32,
    /// The position from which the lock is certainly held: the completion of the acquire.
    from: u32,
    /// The position until which the lock is certainly held: the invocation of the release, or `u32::MAX`
    /// without one.
    to: u32,
    acquire: u32,
    /// The release, or [`NONE`] if the lock is never released.
    release: u32,
}

/// The critical sections of all locks, sorted by lock and then by time.
pub(super) struct Sections(Vec<Section>);

/// A violation of the locking rules.
pub(super) enum LockError {
    /// A release by a process that does not hold the lock.
    NotHeld(u32),
    /// The second section began before the first one ended. Each is (acquire, release or [`NONE`]).
    Twice((u32, u32), (u32, u32)),
}

impl Sections {
    /// Returns the critical sections, or the first violation found. Takes O(n log n).
    pub fn of(run: &Run<'_>) -> Result<Self, LockError> {
        let mut sections: Vec<Section> = Vec::new();
        let mut held = vec![NONE; run.slots.len()];
        for session in 0..run.sessions() {
            let first = sections.len();
            for op in run.of_session(session) {
                let (row, lock) = (run.rows[op as usize] as usize, run.key[op as usize]);
                let index = &mut held[lock as usize];
                match run.history.kind[row] {
                    Kind::ACQUIRE => {
                        let from = run.history.completed[row];
                        if let Some(open) = sections.get(*index as usize) {
                            return Err(LockError::Twice((open.acquire, NONE), (op, NONE)));
                        }
                        *index = sections.len() as u32;
                        sections.push(Section { lock, from, to: u32::MAX, acquire: op, release: NONE });
                    }
                    Kind::RELEASE => {
                        let Some(open) = sections.get_mut(*index as usize) else {
                            return Err(LockError::NotHeld(op));
                        };
                        (open.release, open.to) = (op, run.history.invoked[row]);
                        *index = NONE;
                    }
                    _ => {}
                }
            }
            sections[first..].iter().for_each(|it| held[it.lock as usize] = NONE);
        }
        sections.sort_unstable_by_key(|it| (it.lock, it.from));
        let overlap =
            sections.windows(2).find(|pair| pair[0].lock == pair[1].lock && pair[0].to > pair[1].from);
        match overlap {
            Some(pair) => {
                Err(LockError::Twice((pair[0].acquire, pair[0].release), (pair[1].acquire, pair[1].release)))
            }
            None => Ok(Self(sections)),
        }
    }

    /// Returns the handovers of the locks, as (release, next acquire).
    pub fn transfers(&self) -> impl Iterator<Item = (u32, u32)> + '_ {
        let handed = |pair: &&[Section]| pair[0].lock == pair[1].lock && pair[0].release != NONE;
        self.0.windows(2).filter(handed).map(|pair| (pair[0].release, pair[1].acquire))
    }
}

/// Builds the report for a violation of the locking rules.
pub(super) fn lock_flaw(run: &Run<'_>, error: &LockError) -> Flaw {
    let (anomaly, reason, ops) = match error {
        LockError::NotHeld(release) => (
            "lock not held",
            format!("{} releases a lock that its process does not hold.", run.describe(*release)),
            vec![*release],
        ),
        LockError::Twice(first, second) => (
            "lock held twice",
            format!(
                "{} acquires a lock that is still held after {}.",
                run.describe(second.0),
                run.describe(first.0)
            ),
            vec![second.0, first.0, first.1, second.1],
        ),
    };
    Flaw {
        anomaly: anomaly.to_owned(),
        reason,
        culprits: ops.into_iter().filter(|op| *op != NONE).map(|op| run.rows[op as usize]).collect(),
        ..Flaw::default()
    }
}
