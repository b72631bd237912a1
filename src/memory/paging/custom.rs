//! Replacement policies that the caller supplies, such as a class written in Python.
//!
//! The caller implements [`Chooser`] for one set of slots: the frames of a memory, or the ways of one set of
//! a TLB. The simulator still tracks which pages are resident, and only asks it for victims.
use std::fmt::Debug;

use super::index::{Index, Slots};
use super::initial::{InitialPage, by_last_use};
use super::replacement::{Access, Repeat, Replacement};

/// The error of a [`Chooser`], which the simulator returns unchanged.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The identity of a page, as a [`Chooser`] sees it.
#[derive(Clone, Copy, Debug)]
pub struct PageName {
    /// A number that no other page has, and that stays the same when the page is loaded again.
    pub id: u128,
    /// The virtual page number, in units of the page's size.
    pub number: u64,
    /// The process that loads the page.
    pub process: u32,
}

/// One use of a page.
#[derive(Clone, Copy, Debug)]
pub struct PageUse {
    /// The number of earlier references. It is negative for pages that are resident at the start.
    pub time: i64,
    /// The page's referenced bit after the use.
    pub referenced: bool,
    /// `true` if the use sets the page's dirty bit.
    pub dirties: bool,
}

/// A replacement policy for one set of slots.
pub trait Chooser: Debug + Send + Sync {
    /// Records that a page was loaded into a vacant slot.
    fn loaded(&mut self, slot: u32, page: PageName, first: PageUse) -> Result<(), Failure>;

    /// Records a hit on the page in a slot.
    fn used(&mut self, slot: u32, hit: PageUse) -> Result<(), Failure>;

    /// Records that a slot became vacant although its page was not chosen as a victim.
    fn removed(&mut self, slot: u32) -> Result<(), Failure>;

    /// Records that a mapping of the shared page in a slot ends. Each mapping is a process and a page number.
    fn passed_on(&mut self, slot: u32, leaving: (u32, u64), remaining: (u32, u64));

    /// Vacates an occupied slot for `incoming`, and returns it. If `cleaned` is given, the chooser may add
    /// the slots whose pages are to be written back now.
    fn victim(
        &mut self,
        incoming: PageName,
        time: i64,
        cleaned: Option<&mut Vec<u32>>,
    ) -> Result<u32, Failure>;

    /// Returns an independent copy.
    fn try_clone(&self) -> Result<Box<dyn Chooser>, Failure>;
}

/// The reference that is being executed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reference {
    /// The number of earlier references.
    pub time: i64,
    /// The process that makes the reference.
    pub process: u32,
    /// The virtual page number, in base pages.
    pub page: u64,
}

/// A use that its chooser has not been told of. The simulator learns only later whether it is a write.
#[derive(Clone, Copy, Debug)]
struct Pending {
    set: usize,
    slot: u32,
    /// The page, if the use has loaded it.
    loaded: Option<PageName>,
    usage: PageUse,
}

/// The choosers of all sets of one cache. After a failure, none is called again.
#[derive(Debug)]
pub(crate) struct Choosers {
    /// The chooser of each set. Empty after a failure.
    sets: Vec<Box<dyn Chooser>>,
    pub now: Reference,
    pending: Option<Pending>,
    /// The failure, until the caller takes it.
    pub failure: Option<Failure>,
}

impl Clone for Choosers {
    /// Returns a copy, which has failed if a chooser cannot be copied.
    fn clone(&self) -> Self {
        let (sets, failure) = match self.sets.iter().map(|chooser| chooser.try_clone()).collect() {
            Ok(sets) => (sets, None),
            Err(failure) => (Vec::new(), Some(failure)),
        };
        Self { sets, now: self.now, pending: self.pending, failure }
    }
}

impl Choosers {
    pub fn new(sets: Vec<Box<dyn Chooser>>) -> Self {
        Self { sets, now: Reference::default(), pending: None, failure: None }
    }

    pub fn has_failed(&self) -> bool {
        self.sets.is_empty()
    }

    /// Calls the chooser of a set. Returns `None` if it fails, or if any has failed before.
    fn call<T>(
        &mut self,
        set: usize,
        body: impl FnOnce(&mut dyn Chooser) -> Result<T, Failure>,
    ) -> Option<T> {
        match body(self.sets.get_mut(set)?.as_mut()) {
            Ok(result) => Some(result),
            Err(failure) => {
                self.sets.clear();
                self.failure = Some(failure);
                None
            }
        }
    }

    /// Records a hit on a slot, or that the page `loaded` was loaded into it.
    pub fn record(&mut self, set: usize, slot: u32, loaded: Option<PageName>) {
        self.flush();
        let usage = PageUse { time: self.now.time, referenced: true, dirties: false };
        self.pending = Some(Pending { set, slot, loaded, usage });
    }

    /// Records that the page of the latest use is dirty.
    pub fn dirty(&mut self) {
        if let Some(pending) = &mut self.pending {
            pending.usage.dirties = true;
        }
    }

    /// Passes the latest use to its chooser. Must be called at the end of each reference.
    pub fn flush(&mut self) {
        let Some(Pending { set, slot, loaded, usage }) = self.pending.take() else { return };
        self.call(set, |chooser| match loaded {
            Some(page) => chooser.loaded(slot, page, usage),
            None => chooser.used(slot, usage),
        });
    }

    /// Records that a slot is vacant. A load that is taken back at once is never passed on.
    pub fn remove(&mut self, set: usize, slot: u32) {
        let is_that_load = |last: &mut Pending| (last.set, last.slot) == (set, slot) && last.loaded.is_some();
        if self.pending.take_if(is_that_load).is_none() {
            self.flush();
            self.call(set, |chooser| chooser.removed(slot));
        }
    }

    /// Returns the slot of a set's victim, or `None` after a failure.
    pub fn victim(&mut self, set: usize, incoming: PageName, cleaned: Option<&mut Vec<u32>>) -> Option<u32> {
        self.flush();
        let time = self.now.time;
        self.call(set, |chooser| chooser.victim(incoming, time, cleaned))
    }
}

/// A set of frames whose victims a [`Chooser`] selects.
#[derive(Clone, Debug)]
pub struct Custom<I: Index> {
    pub(super) frames: usize,
    slots: Slots<I>,
    resident: usize,
    pub(crate) choosers: Choosers,
    /// The size of the next page to be loaded, in base pages.
    pub(crate) page_size: u32,
    /// The pages that the chooser wants written back. The simulator empties it after each reference.
    pub(crate) cleaned: Vec<I::Page>,
}

impl<I: Index> Custom<I> {
    pub(crate) fn new(frames: usize, chooser: Box<dyn Chooser>) -> Self {
        let choosers = Choosers::new(vec![chooser]);
        Self { frames, slots: Slots::new(), resident: 0, choosers, page_size: 1, cleaned: Vec::new() }
    }

    /// Loads the initial pages in their order. If they were last used in another order, each is then used
    /// once more.
    pub(super) fn preload(&mut self, initial: &[InitialPage], number: impl Fn(u64) -> I::Page) {
        let by_use = by_last_use(initial);
        let loads = initial.iter().map(|initial| initial.page);
        let uses = if loads.clone().eq(by_use.iter().copied()) { Vec::new() } else { by_use };
        let start = -((initial.len() + uses.len()) as i64);
        for (time, page) in (start..).zip(loads.chain(uses)) {
            self.choosers.now = Reference { time, process: 0, page };
            self.access(number(page));
            if let Some(pending) = &mut self.choosers.pending {
                let InitialPage { referenced, dirty, .. } = initial[pending.slot as usize];
                pending.usage = PageUse { time, referenced: referenced.unwrap_or(true), dirties: dirty };
            }
        }
        self.choosers.flush();
    }

    /// Tells the chooser that a mapping of a shared page ends, if the page is resident.
    pub(crate) fn pass_on(&mut self, page: I::Page, leaving: (u32, u64), remaining: (u32, u64)) {
        let Some(slot) = self.slots.find(page) else { return };
        self.choosers.flush();
        if let Some(chooser) = self.choosers.sets.first_mut() {
            chooser.passed_on(slot, leaving, remaining);
        }
    }

    /// Returns the slot of the victim. After a failure it is that of any resident page, so that the current
    /// reference can end in a consistent state.
    fn victim(&mut self, incoming: PageName) -> u32 {
        let (slots, mut cleaned) = (&self.slots, Vec::new());
        let chosen = self.choosers.victim(0, incoming, Some(&mut cleaned));
        self.cleaned.extend(cleaned.into_iter().map(|slot| slots.page(slot)));
        let is_occupied = |slot: &u32| slots.find(slots.page(*slot)) == Some(*slot);
        chosen
            .or_else(|| (0..slots.width() as u32).find(is_occupied))
            .expect("memory is full and has at least one frame")
    }
}

impl<I: Index> Replacement for Custom<I> {
    type Page = I::Page;
    const REPEAT: Repeat = Repeat::Counts;

    // Not inlined, so that it does not slow the dispatch to the built-in policies.
    #[inline(never)]
    fn access(&mut self, page: I::Page) -> Access<I::Page> {
        if let Some(slot) = self.slots.find(page) {
            self.choosers.record(0, slot, None);
            return Access::Hit;
        }
        let (id, now): (u64, Reference) = (page.into(), self.choosers.now);
        let number = now.page / u64::from(self.page_size);
        let name = PageName { id: u128::from(id), number, process: now.process };
        let (slot, access) = if self.resident < self.frames {
            self.resident += 1;
            (self.slots.take(page), Access::Filled)
        } else {
            let slot = self.victim(name);
            (slot, Access::Evicted(self.slots.replace(slot, page)))
        };
        self.choosers.record(0, slot, Some(name));
        access
    }

    fn write(&mut self, _page: I::Page) {
        self.choosers.dirty();
    }

    fn remove(&mut self, page: I::Page) -> bool {
        let Some(slot) = self.slots.find(page) else { return false };
        self.choosers.remove(0, slot);
        self.resident -= 1;
        self.slots.release(slot);
        true
    }

    fn contains(&self, page: I::Page) -> bool {
        self.slots.find(page).is_some()
    }

    fn resident(&self) -> usize {
        self.resident
    }
}
