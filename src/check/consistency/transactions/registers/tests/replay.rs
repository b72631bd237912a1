//! An operational model of the strong levels: searches for a schedule of begins and commits that explains all
//! reads. It caches visited states, and so handles histories that are too large for trying all commit orders.
use std::collections::BTreeSet;

use distlab_sim::Outcome;

use crate::consistency::Model;
use crate::consistency::history::{Access, History};
use crate::consistency::transactions::isolation::Isolation;

/// The number of executed events of each session, and the value of each key.
type State = (Vec<usize>, Vec<(u32, u32)>);

struct Replay<'a> {
    history: &'a History,
    model: Model,
    sessions: Vec<Vec<u32>>,
    failed: BTreeSet<State>,
}

/// Returns `true` if the model holds. Only `ok` transactions are considered; they must write unique values
/// and read their own writes.
pub(super) fn holds(history: &History, model: Model) -> bool {
    let mut sessions = history.sessions();
    for session in &mut sessions {
        session.retain(|row| history.status[*row as usize] == Outcome::Ok);
    }
    if !model.keeps_sessions() {
        sessions = sessions.concat().into_iter().map(|row| vec![row]).collect();
    }
    let mut replay = Replay { history, model, sessions, failed: BTreeSet::new() };
    let start = (vec![0; replay.sessions.len()], vec![]);
    replay.run(start)
}

impl Replay<'_> {
    fn run(&mut self, state: State) -> bool {
        let width = if self.model.isolation() == Isolation::Serializable { 1 } else { 2 };
        let is_left = |session: &usize| state.0[*session] < width * self.sessions[*session].len();
        let left: Vec<usize> = (0..self.sessions.len()).filter(is_left).collect();
        if left.is_empty() {
            return true;
        }
        if self.failed.contains(&state) {
            return false;
        }
        for session in left {
            let next = self.step(&state, session, width);
            if next.is_some_and(|next| self.run(next)) {
                return true;
            }
        }
        self.failed.insert(state);
        false
    }

    /// Returns the state after the next event of a session, or `None` if that event is illegal.
    fn step(&self, state: &State, session: usize, width: usize) -> Option<State> {
        let (mut executed, mut store) = state.clone();
        let row = self.sessions[session][executed[session] / width] as usize;
        let (begins, commits) =
            (executed[session].is_multiple_of(width), (executed[session] + 1).is_multiple_of(width));
        executed[session] += 1;
        let mut own = vec![];
        for (key, access) in self.history.accesses.of(row) {
            match access {
                Access::Write(value) => own.push((key, value)),
                Access::Read(value) if begins && own.iter().all(|it| it.0 != key) => {
                    let held = store.iter().find(|it| it.0 == key).map_or(0, |it| it.1);
                    if held != value {
                        return None;
                    }
                }
                _ => {}
            }
        }
        if begins
            && width == 2
            && self.model.isolation() == Isolation::Snapshot
            && self.has_write_conflict(&executed, row)
        {
            return None;
        }
        if commits {
            for (key, value) in own {
                store.retain(|it| it.0 != key);
                store.push((key, value));
            }
            store.sort_unstable();
        }
        Some((executed, store))
    }

    /// Returns `true` if another open transaction writes a key that the transaction `row` also writes.
    fn has_write_conflict(&self, executed: &[usize], row: usize) -> bool {
        let writes = |row: usize| {
            let all = self.history.accesses.of(row);
            all.filter(|it| matches!(it.1, Access::Write(_))).map(|it| it.0).collect::<Vec<_>>()
        };
        let own_keys = writes(row);
        self.sessions.iter().zip(executed).any(|(rows, executed)| {
            let open = rows.get(executed / 2).filter(|it| executed % 2 == 1 && **it as usize != row);
            open.is_some_and(|open| writes(*open as usize).iter().any(|key| own_keys.contains(key)))
        })
    }
}
