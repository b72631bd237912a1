//! The armed timers of a node.
use std::collections::BTreeMap;

use distlab_sim::Time;

/// Timers with at most one deadline each. Every arming has a unique id, which also breaks ties.
pub(super) struct Timers<T> {
    deadlines: BTreeMap<T, (Time, u64)>,
    queue: BTreeMap<(Time, u64), T>,
}

impl<T: Clone + Ord> Timers<T> {
    pub fn new() -> Self {
        Self { deadlines: BTreeMap::new(), queue: BTreeMap::new() }
    }

    pub fn arm(&mut self, timer: T, due: Time, id: u64) {
        if let Some(previous) = self.deadlines.insert(timer.clone(), (due, id)) {
            self.queue.remove(&previous);
        }
        self.queue.insert((due, id), timer);
    }

    pub fn disarm(&mut self, timer: &T) {
        if let Some(deadline) = self.deadlines.remove(timer) {
            self.queue.remove(&deadline);
        }
    }

    /// Makes the timer that was armed for `Time::MAX` as `id` due, unless it has been replaced or cancelled.
    pub fn complete(&mut self, id: u64, now: Time) {
        if let Some(timer) = self.queue.remove(&(Time::MAX, id)) {
            self.arm(timer, now, id);
        }
    }

    pub fn next_due(&self) -> Option<Time> {
        self.queue.first_key_value().map(|((due, _), _)| *due)
    }

    /// Removes the earliest timer if it is due, and returns it with its id.
    pub fn pop(&mut self, now: Time) -> Option<(T, u64)> {
        let ((_, id), timer) = self.queue.first_entry().filter(|it| it.key().0 <= now)?.remove_entry();
        self.deadlines.remove(&timer);
        Some((timer, id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_arming_fires() {
        let mut timers = Timers::new();
        for (id, (timer, due)) in
            (0..).zip([('a', 1), ('b', Time::MAX), ('c', 2), ('a', 7), ('b', 9), ('d', Time::MAX)])
        {
            timers.arm(timer, due, id);
        }
        timers.disarm(&'c');
        timers.complete(1, 3);
        timers.complete(5, 3);
        assert_eq!([(); 3].map(|()| timers.pop(8)), [Some(('d', 5)), Some(('a', 3)), None]);
        assert_eq!(timers.next_due(), Some(9));
    }
}
