//! Machines in which the caller's policies choose the victims of the frames, the TLBs or the walk cache.
//!
//! Such a machine does not use the fast path, since its policies must see every access in order.
use super::access::{AccessResult, Observer, Request};
use super::entry::{NONE, flag};
use super::error::Error;
use super::machine::Machine;
use super::pages::{Backing, PageId};
use super::table::EntryId;
use super::tlb::Tlb;
use super::ways::Ways;
use crate::paging::{Chooser, Choosers, Failure, Reference};

/// Creates a chooser, given the number of its policy and the number of slots in its set.
pub type MakeChooser<'a> = dyn FnMut(u32, usize) -> Result<Box<dyn Chooser>, Failure> + 'a;

impl Machine {
    /// Gives a new machine its custom policies: one chooser for each set of a cache with
    /// [`Eviction::Custom`](super::Eviction::Custom), and one for the frames if `of_frames` has its number.
    pub fn customize(&mut self, of_frames: Option<u32>, make: &mut MakeChooser<'_>) -> Result<(), Failure> {
        self.custom_time = Some(0);
        if let (Some(policy), Some(frames)) = (of_frames, self.frames.limit()) {
            self.frames.customize(frames as usize, make(policy, frames as usize)?);
        }
        let mut result = Ok(());
        self.for_each_cache(&mut |ways| {
            if result.is_ok() {
                result = ways.customize(make);
            }
        });
        result
    }

    /// Returns the error of a custom policy, once. Later accesses fail with [`Error::Policy`].
    pub fn take_failure(&mut self) -> Option<Failure> {
        let mut first = None;
        self.for_each_policy(&mut |choosers| first = first.take().or(choosers.failure.take()));
        first
    }

    fn for_each_cache(&mut self, visit: &mut dyn FnMut(&mut Ways)) {
        let tlbs = [&mut self.itlb, &mut self.dtlb, &mut self.second].into_iter().flatten();
        tlbs.flat_map(Tlb::ways)
            .chain(self.walk_cache.iter_mut().flat_map(|cache| cache.ways()))
            .chain(self.nested.as_mut().and_then(|host| host.ways()))
            .for_each(visit);
    }

    fn for_each_policy(&mut self, visit: &mut dyn FnMut(&mut Choosers)) {
        if let Some(custom) = self.frames.custom() {
            visit(&mut custom.choosers);
        }
        self.for_each_cache(&mut |ways| {
            if let Some(choosers) = ways.choosers() {
                visit(choosers);
            }
        });
    }

    /// Executes an access, and passes its uses to the custom policies.
    #[cold]
    #[inline(never)]
    pub(super) fn access_with_custom_policies<W: Observer>(
        &mut self,
        request: Request,
        done: &mut AccessResult,
        observer: &mut W,
    ) -> Result<(), Error> {
        self.begin_reference(request.space, request.page)?;
        let result = self.access_page(request, done, observer);
        if done.leaf.entry_id != NONE && self.tables.get(done.leaf.entry_id).has(flag::DIRTY) {
            let tlbs = [&mut self.itlb, &mut self.dtlb, &mut self.second].into_iter().flatten();
            tlbs.flat_map(Tlb::ways).filter_map(Ways::choosers).for_each(Choosers::dirty);
        }
        self.end_reference(&mut done.device_ns).and(result)
    }

    /// Tells the custom policies, if there are any, which page is about to be accessed or mapped.
    pub(super) fn begin_reference(&mut self, process: u32, page: u64) -> Result<(), Error> {
        let Some(time) = self.custom_time else { return Ok(()) };
        self.update_policies(&mut |choosers| choosers.now = Reference { time, process, page })
    }

    /// Advances the time of the custom policies, passes them the uses of a reference, and writes back the
    /// pages that they have asked for. The time of those writes is added to `device_ns`.
    pub(super) fn end_reference(&mut self, device_ns: &mut f64) -> Result<(), Error> {
        let Some(time) = &mut self.custom_time else { return Ok(()) };
        *time += 1;
        self.update_policies(&mut Choosers::flush)?;
        let cleaned = self.frames.custom().map(|custom| std::mem::take(&mut custom.cleaned));
        cleaned.into_iter().flatten().try_for_each(|id| self.clean(id, device_ns))
    }

    /// Tells a custom policy of the frames that an entry is about to stop mapping a page, if others share that page.
    pub(super) fn leave_shared_page(&mut self, id: PageId, leaving: EntryId) {
        let Some(custom) = self.frames.custom() else { return };
        let mapping = |entry_id| {
            let (process, first) = self.tables.owner(entry_id);
            (process, first / u64::from(self.pages.get(id).frames()))
        };
        if let Some(remaining) = self.pages.entry_ids(id).into_iter().find(|entry_id| *entry_id != leaving) {
            custom.pass_on(id, mapping(leaving), mapping(remaining));
        }
    }

    /// Updates all custom policies, and returns an error if one of them has failed.
    fn update_policies(&mut self, update: &mut dyn FnMut(&mut Choosers)) -> Result<(), Error> {
        let mut has_failed = false;
        self.for_each_policy(&mut |choosers| {
            update(choosers);
            has_failed |= choosers.has_failed();
        });
        if has_failed { Err(Error::Policy) } else { Ok(()) }
    }

    /// Writes back a page that stays resident, if it is dirty.
    fn clean(&mut self, id: PageId, device_ns: &mut f64) -> Result<(), Error> {
        let page = *self.pages.get(id);
        if !page.dirty {
            return Ok(());
        }
        if page.slot == NONE && page.backing != Backing::File {
            let slot = self.swap.take(page.frames());
            self.pages.at(id).slot = slot.ok_or(Error::OutOfMemory { what: "slots on the swap device" })?;
        }
        self.write_back(page.frames(), device_ns);
        self.pages.at(id).dirty = false;
        for entry_id in self.pages.entry_ids(id) {
            self.tables.at(entry_id).flags &= !flag::DIRTY;
        }
        Ok(())
    }
}
