//! Sorts numbers: whoever has nothing to do takes a part from a stack that all share, and puts back what it splits off.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{Here, Next, numbers, part_of, put};
use crate::shared_memory::memory::Memory;

/// How long a machine waits before it looks for work again.
const PAUSE: Time = 10_000_000;

/// The program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quicksort {
    /// Where the numbers are: 8 bytes each.
    pub numbers: u64,
    /// How many.
    pub count: u64,
    /// Where the stack is: how many parts are on it, how many machines sort, and of each part its first number and its end.
    /// At first all numbers are on it.
    pub stack: u64,
    /// What guards the stack.
    pub lock: u32,
    /// A part of so many numbers is not split, but sorted by exchanging neighbours, as TreadMarks' program did.
    pub least: u64,
    /// How long it takes to look at a thousand numbers.
    pub work: Time,
    #[serde(default)]
    stage: Stage,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// It has nothing to do.
    #[default]
    Idle,
    /// It has the stack.
    Takes,
    /// It has taken nothing, and whether there will be more.
    Waits(bool),
    /// All numbers are sorted, and all machines know.
    Met,
    /// It sorts what is between two numbers.
    Sorts(u64, u64),
    /// It has split that, and one part goes on the stack.
    Puts((u64, u64), (u64, u64)),
    /// It has the stack to put that part there.
    Pushes((u64, u64), (u64, u64)),
    /// What it had is sorted.
    Ends,
    /// It has the stack to say so.
    Says,
    /// It leaves the stack to sort, or to look for more.
    Leaves(Option<(u64, u64)>),
}

impl Quicksort {
    pub(super) fn run(&mut self, memory: &mut Memory, _: Here) -> Next {
        loop {
            if let Err(next) = self.step(memory) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory) -> Result<(), Next> {
        let lock = self.lock;
        let go = |stage: &mut Stage, to, next| {
            *stage = to;
            Err(next)
        };
        match self.stage.clone() {
            Stage::Idle => go(&mut self.stage, Stage::Takes, Next::Lock(lock)),
            Stage::Takes => self.take(memory),
            Stage::Waits(false) => go(&mut self.stage, Stage::Met, Next::Barrier),
            Stage::Met => Err(Next::Done(Value::Null)),
            Stage::Waits(true) => go(&mut self.stage, Stage::Idle, Next::Work(PAUSE)),
            Stage::Sorts(first, end) => self.sort(memory, first, end),
            Stage::Puts(keeps, gives) => go(&mut self.stage, Stage::Pushes(keeps, gives), Next::Lock(lock)),
            Stage::Pushes(keeps, gives) => {
                let count = numbers(memory, self.stack, 1)?[0];
                put(memory, self.stack + 16 + count as u64 * 16, &[gives.0 as i64, gives.1 as i64])?;
                put(memory, self.stack, &[count + 1])?;
                go(&mut self.stage, Stage::Leaves(Some(keeps)), Next::Unlock(lock))
            }
            Stage::Ends => go(&mut self.stage, Stage::Says, Next::Lock(lock)),
            Stage::Says => {
                let busy = numbers(memory, self.stack + 8, 1)?[0];
                put(memory, self.stack + 8, &[busy - 1])?;
                go(&mut self.stage, Stage::Leaves(None), Next::Unlock(lock))
            }
            Stage::Leaves(next) => {
                self.stage = next.map_or(Stage::Idle, |(first, end)| Stage::Sorts(first, end));
                Ok(())
            }
        }
    }

    fn take(&mut self, memory: &mut Memory) -> Result<(), Next> {
        let head = numbers(memory, self.stack, 2)?;
        let (count, busy) = (head[0], head[1]);
        if count == 0 {
            self.stage = Stage::Waits(busy > 0);
            return Err(Next::Unlock(self.lock));
        }
        let part = numbers(memory, self.stack + count as u64 * 16, 2)?;
        put(memory, self.stack, &[count - 1, busy + 1])?;
        self.stage = Stage::Leaves(Some((part[0] as u64, part[1] as u64)));
        Err(Next::Unlock(self.lock))
    }

    fn sort(&mut self, memory: &mut Memory, first: u64, end: u64) -> Result<(), Next> {
        let at = self.numbers + first * 8;
        let mut all = numbers(memory, at, end - first)?;
        let count = all.len() as u64;
        let looks = if count <= self.least { count * count.saturating_sub(1) / 2 } else { count };
        if count <= self.least {
            all.sort_unstable();
            put(memory, at, &all)?;
            self.stage = Stage::Ends;
        } else {
            let middle = {
                let mut three = [all[0], all[all.len() / 2], all[all.len() - 1]];
                three.sort_unstable();
                three[1]
            };
            let (less, rest): (Vec<i64>, Vec<i64>) = all.iter().partition(|it| **it < middle);
            let (same, more): (Vec<i64>, Vec<i64>) = rest.into_iter().partition(|it| *it == middle);
            let (low, high) = (first + less.len() as u64, end - more.len() as u64);
            put(memory, at, &[less, same, more].concat())?;
            let (low, high) = ((first, low), (high, end));
            let (keeps, gives) = if low.1 - low.0 > high.1 - high.0 { (low, high) } else { (high, low) };
            self.stage = match (keeps.1 - keeps.0, gives.1 - gives.0) {
                (0, _) => Stage::Ends,
                (_, 0) => Stage::Sorts(keeps.0, keeps.1),
                _ => Stage::Puts(keeps, gives),
            };
        }
        Err(Next::Work(part_of(self.work, looks, 1_000)))
    }
}
