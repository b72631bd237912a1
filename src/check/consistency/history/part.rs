//! Extracts sub-histories, such as counterexamples.
use distlab_sim::Outcome;

use super::{Access, Accesses, History, Kind};

impl History {
    /// Returns the sub-history of `rows`, in that order. It shares the name tables with `self`.
    pub fn select(&self, rows: &[u32]) -> Self {
        self.map_accesses(rows, |index, accesses| Some(self.copy_list(index, accesses)))
    }

    /// Returns the sub-history of `rows`, keeping only the accesses whose index in `accesses` satisfies
    /// `wanted`.
    pub fn select_accesses(&self, rows: &[u32], wanted: impl Fn(usize) -> bool) -> Self {
        self.map_accesses(rows, |index, accesses| wanted(index).then(|| self.copy_list(index, accesses)))
    }

    /// Returns the sub-history of `rows`, with each access replaced by the result of `keep`, or dropped if
    /// that is `None`.
    ///
    /// `keep` receives the index of the access and the accesses of the new history, to which it must add any
    /// list that it refers to.
    pub fn map_accesses(
        &self,
        rows: &[u32],
        mut keep: impl FnMut(usize, &mut Accesses) -> Option<Access>,
    ) -> Self {
        let mut accesses = Accesses::default();
        for row in rows {
            for index in self.accesses.range(*row as usize) {
                if let Some(access) = keep(index, &mut accesses) {
                    accesses.push(self.accesses.key[index], access);
                }
            }
            accesses.end();
        }
        let pick = |column: &[u32]| rows.iter().map(|row| column[*row as usize]).collect();
        Self {
            process: pick(&self.process),
            kind: rows.iter().map(|row| self.kind[*row as usize]).collect(),
            key: pick(&self.key),
            argument: pick(&self.argument),
            result: pick(&self.result),
            status: rows.iter().map(|row| self.status[*row as usize]).collect(),
            invoked: rows.iter().map(|row| self.invoked[*row as usize]).collect(),
            completed: rows.iter().map(|row| self.completed[*row as usize]).collect(),
            instants: self.instants.clone(),
            accesses,
            initial: self.initial,
            names: self.names.clone(),
        }
    }

    fn copy_list(&self, index: usize, into: &mut Accesses) -> Access {
        match self.accesses.access[index] {
            Access::ReadList(list) => {
                Access::ReadList(into.add_list(self.accesses.list(list).iter().copied()))
            }
            other => other,
        }
    }

    /// Returns a copy in which every plain read and write is a transaction of one access.
    pub fn as_transactions(&self) -> Self {
        let mut history = self.clone();
        let mut accesses = Accesses::default();
        for row in 0..self.len() {
            match self.kind[row] {
                Kind::READ => accesses.push(self.key[row], self.plain_read(row)),
                Kind::WRITE => accesses.push(self.key[row], Access::Write(self.argument[row])),
                _ => {
                    for index in self.accesses.range(row) {
                        let access = self.copy_list(index, &mut accesses);
                        accesses.push(self.accesses.key[index], access);
                    }
                }
            }
            if matches!(self.kind[row], Kind::READ | Kind::WRITE) {
                history.kind[row] = Kind::TXN;
            }
            accesses.end();
        }
        history.accesses = accesses;
        history
    }

    fn plain_read(&self, row: usize) -> Access {
        match self.status[row] {
            Outcome::Ok => Access::Read(self.result[row]),
            _ => Access::ReadUnknown,
        }
    }
}
