//! The way to a state: its steps from the beginning, shared with those of its neighbours.
use std::cmp::Ordering;
use std::sync::Arc;

use distlab_go::runtime::Step;

/// A list that grows at its end.
#[derive(Clone, Debug, Default)]
pub struct Way(Option<Arc<Link>>);

#[derive(Debug)]
struct Link {
    step: Step,
    before: Way,
    length: u32,
}

impl Way {
    /// How many steps it has.
    pub fn len(&self) -> u32 {
        self.0.as_ref().map_or(0, |it| it.length)
    }

    /// One step more.
    pub fn and(&self, step: Step) -> Self {
        Self(Some(Arc::new(Link { step, before: self.clone(), length: self.len() + 1 })))
    }

    /// The steps, the first one first.
    pub fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::with_capacity(self.len() as usize);
        let mut at = self;
        while let Some(link) = &at.0 {
            steps.push(link.step);
            at = &link.before;
        }
        steps.reverse();
        steps
    }

    /// Whether it is better to show than another one: shorter, or of the same length and first in order.
    pub fn is_before(&self, other: &Self) -> bool {
        match self.len().cmp(&other.len()) {
            Ordering::Equal => self.steps() < other.steps(),
            order => order == Ordering::Less,
        }
    }
}

/// Long lists are not dropped by calls within calls.
impl Drop for Link {
    fn drop(&mut self) {
        let mut next = self.before.0.take();
        while let Some(mut link) = next.and_then(Arc::into_inner) {
            next = link.before.0.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ways_share_where_they_come_from() {
        let one = Way::default().and(Step::Go(1, 0));
        let (two, other) = (one.and(Step::Go(2, 0)), one.and(Step::Go(1, 0)));
        assert_eq!(two.steps(), [Step::Go(1, 0), Step::Go(2, 0)]);
        assert!(one.is_before(&two) && other.is_before(&two) && !two.is_before(&other));
    }

    #[test]
    fn long_ways_can_be_dropped() {
        let way = (0..1_000_000).fold(Way::default(), |way, _| way.and(Step::Go(1, 0)));
        assert_eq!(way.len(), 1_000_000);
    }
}
