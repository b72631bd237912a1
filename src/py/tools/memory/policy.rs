//! Calls a replacement policy that is written in Python.
use std::sync::atomic::Ordering::Relaxed;

use distlab_memory::paging::{Chooser, Failure, PageName, PageUse};
use distlab_py_convert::errors::class;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyDict, PyList, PyTuple};
use rustc_hash::FxHashMap;

use super::frames::{Fault, Frames, Page, policy_error};

/// Converts the failure of a [`PythonChooser`] back to its exception.
pub(super) fn raised(failure: Failure) -> PyErr {
    match failure.downcast::<PyErr>() {
        Ok(error) => *error,
        Err(other) => class::ParameterError::new_err(("policy", (), "", other.to_string())),
    }
}

/// A page with its identifier.
#[derive(Debug)]
struct Held {
    id: u128,
    page: Py<Page>,
    /// The tuple `(page,)`, so that a call allocates nothing.
    arguments: Py<PyTuple>,
}

impl Held {
    fn new(id: u128, page: Bound<'_, Page>) -> PyResult<Self> {
        let arguments = PyTuple::new(page.py(), [&page])?.unbind();
        Ok(Self { id, page: page.unbind(), arguments })
    }

    /// Calls a method of a policy with the page, if the policy has that method.
    fn pass_to(&self, py: Python<'_>, method: Option<&Py<PyAny>>) -> PyResult<()> {
        if let Some(method) = method {
            method.bind(py).call1(self.arguments.bind(py))?;
        }
        Ok(())
    }

    /// Returns `true` if any object but this one and its tuple refers to the page.
    fn is_remembered(&self, py: Python<'_>) -> PyResult<bool> {
        static GETREFCOUNT: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let count = GETREFCOUNT.import(py, "sys", "getrefcount")?.call1(self.arguments.bind(py))?;
        Ok(count.extract::<i64>()? > 2)
    }
}

/// The pages that are not resident. A page that the policy remembers is kept, so that it is the same object
/// when it returns. The object of any other is reused, which bounds the memory, and keeps it in the CPU cache.
#[derive(Debug, Default)]
struct Absent {
    /// The page for which a victim was chosen last, until it is loaded.
    incoming: Option<Held>,
    /// The page that has left last.
    latest: Option<Held>,
    remembered: FxHashMap<u128, Held>,
}

impl Absent {
    /// Removes and returns the object for a page, or else makes one.
    fn take(&mut self, py: Python<'_>, name: PageName) -> PyResult<Held> {
        let is_it = |held: &mut Held| held.id == name.id;
        let mut known = self.incoming.take_if(is_it).or_else(|| self.latest.take_if(is_it));
        if known.is_none() && !self.remembered.is_empty() {
            known = self.remembered.remove(&name.id);
        }
        if let Some(held) = known {
            held.page.get().set_mapping((name.process, name.number)); // another process may load a shared page
            return Ok(held);
        }
        let latest = self.latest.take();
        let mut held = match self.keep_if_remembered(py, latest)? {
            Some(spare) => spare,
            None => Held::new(name.id, Bound::new(py, Page::default())?)?,
        };
        held.id = name.id;
        held.page.get().reset(name);
        Ok(held)
    }

    /// Keeps a page that the policy remembers, and returns any other.
    fn keep_if_remembered(&mut self, py: Python<'_>, held: Option<Held>) -> PyResult<Option<Held>> {
        match held {
            Some(held) if held.is_remembered(py)? => {
                self.remembered.insert(held.id, held);
                Ok(None)
            }
            other => Ok(other),
        }
    }
}

/// An object of the user's with the method `victim`, and any of `loaded`, `used` and `removed`.
#[derive(Debug)]
pub(super) struct PythonChooser {
    policy: Py<PyAny>,
    on_victim: Py<PyAny>,
    on_loaded: Option<Py<PyAny>>,
    on_used: Option<Py<PyAny>>,
    on_removed: Option<Py<PyAny>>,
    /// The page in each slot.
    slots: Vec<Option<Held>>,
    resident: usize,
    /// The argument of `victim`. Its list has the page in each slot, or `None`.
    frames: Py<Frames>,
    absent: Absent,
}

impl PythonChooser {
    /// Wraps a policy that has no pages yet.
    pub(super) fn new(policy: &Bound<'_, PyAny>) -> PyResult<Self> {
        Self::with_frames(policy, Frames::of(PyList::empty(policy.py()))?)
    }

    fn with_frames(policy: &Bound<'_, PyAny>, frames: Bound<'_, Frames>) -> PyResult<Self> {
        let method = |name: &str| policy.getattr_opt(name).map(|found| found.map(Bound::unbind));
        Ok(Self {
            policy: policy.clone().unbind(),
            on_victim: policy.getattr("victim")?.unbind(),
            on_loaded: method("loaded")?,
            on_used: method("used")?,
            on_removed: method("removed")?,
            slots: Vec::new(),
            resident: 0,
            frames: frames.unbind(),
            absent: Absent::default(),
        })
    }

    fn held(&self, slot: u32) -> &Held {
        self.slots[slot as usize].as_ref().expect("the simulator names only occupied slots")
    }

    fn vacate(&mut self, py: Python<'_>, slot: u32) -> PyResult<()> {
        let held = self.slots[slot as usize].take();
        self.resident -= 1;
        self.frames.get().pages.bind(py).set_item(slot as usize, py.None())?;
        let earlier = std::mem::replace(&mut self.absent.latest, held);
        self.absent.keep_if_remembered(py, earlier).map(drop)
    }

    /// Returns the resident pages. Slots are vacant at a fault only if pages have different sizes.
    fn resident_pages<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, Frames>> {
        if self.slots.len() == self.resident {
            return Ok(self.frames.bind(py).clone());
        }
        let pages: Vec<_> = self.slots.iter().flatten().map(|held| held.page.bind(py)).collect();
        Frames::of(PyList::new(py, pages)?)
    }

    /// Returns an error about the policy, whose class name starts the message.
    fn error(&self, py: Python<'_>, problem: &str) -> PyErr {
        let policy = self.policy.bind(py);
        match policy.get_type().name() {
            Ok(name) => policy_error(policy, format!("{name}{problem}")),
            Err(error) => error,
        }
    }

    /// Returns the slot of a page that the policy has returned or passed on, as `verb` says.
    fn slot_of(&self, object: &Bound<'_, PyAny>, verb: &str) -> PyResult<u32> {
        let mut advice = "but must return one of the pages in frames, such as frames[0]";
        if let Ok(page) = object.cast::<Page>() {
            let slot = page.get().slot.load(Relaxed);
            if matches!(self.slots.get(slot as usize), Some(Some(held)) if held.page.is(page)) {
                return Ok(slot);
            }
            advice = "which is in no frame. Forget a page when victim() returns it, and in removed(page)";
        }
        Err(self.error(object.py(), &format!(".victim() {verb} {}, {advice}", object.repr()?)))
    }

    fn load(&mut self, py: Python<'_>, slot: u32, name: PageName, first: PageUse) -> PyResult<()> {
        let held = self.absent.take(py, name)?;
        let pages = self.frames.get().pages.bind(py);
        while self.slots.len() <= slot as usize {
            self.slots.push(None);
            pages.append(py.None())?;
        }
        pages.set_item(slot as usize, &held.page)?;
        self.resident += 1;
        let page = held.page.get();
        page.slot.store(slot, Relaxed);
        page.referenced.store(first.referenced, Relaxed);
        page.dirty.store(first.dirties, Relaxed);
        page.loaded_at.store(first.time, Relaxed);
        page.used_at.store(first.time, Relaxed);
        page.uses.store(1, Relaxed);
        self.slots[slot as usize].insert(held).pass_to(py, self.on_loaded.as_ref())
    }

    fn remove(&mut self, py: Python<'_>, slot: u32) -> PyResult<()> {
        // Its lists would keep the page, and give wrong victims without any sign if the page returned.
        if self.on_loaded.is_some() && self.on_removed.is_none() {
            let problem = " has loaded(), so it also needs a method removed(self, page) here: a page was unmapped, \
                           or its TLB entry was invalidated";
            return Err(self.error(py, problem));
        }
        self.held(slot).pass_to(py, self.on_removed.as_ref())?;
        self.vacate(py, slot)
    }

    fn choose(
        &mut self,
        py: Python<'_>,
        incoming: PageName,
        time: i64,
        cleaned: Option<&mut Vec<u32>>,
    ) -> PyResult<u32> {
        let (frames, incoming) = (self.resident_pages(py)?, self.absent.take(py, incoming)?);
        let fault =
            Fault { incoming: incoming.page.clone_ref(py), cleaned: cleaned.is_some().then(Vec::new) };
        let never_loaded = self.absent.incoming.replace(incoming);
        self.absent.keep_if_remembered(py, never_loaded)?;
        frames.get().time.store(time, Relaxed);
        *frames.get().fault.lock() = Some(fault);
        let chosen = self.on_victim.bind(py).call1((&frames,));
        let fault = frames.get().fault.lock().take();
        let slot = self.slot_of(&chosen?, "returned")?;
        if let (Some(cleaned), Some(requested)) = (cleaned, fault.and_then(|fault| fault.cleaned)) {
            for page in requested {
                cleaned.push(self.slot_of(page.bind(py).as_any(), "wrote back")?);
            }
        }
        self.vacate(py, slot)?;
        Ok(slot)
    }

    /// Copies the policy together with the pages that it refers to.
    fn deep_copy(&self, py: Python<'_>) -> PyResult<Self> {
        let (deepcopy, memo) = (py.import("copy")?.getattr("deepcopy")?, PyDict::new(py));
        let copy_of =
            |held: &Held| Held::new(held.id, deepcopy.call1((&held.page, &memo))?.cast_into::<Page>()?);
        let frames = deepcopy.call1((&self.frames, &memo))?.cast_into::<Frames>()?;
        let mut copy = Self::with_frames(&deepcopy.call1((&self.policy, &memo))?, frames)?;
        for held in &self.slots {
            copy.slots.push(held.as_ref().map(copy_of).transpose()?);
        }
        copy.resident = self.resident;
        let Absent { incoming, latest, remembered } = &self.absent;
        for held in remembered.values().chain(incoming).chain(latest) {
            copy.absent.remembered.insert(held.id, copy_of(held)?);
        }
        Ok(copy)
    }
}

impl Chooser for PythonChooser {
    fn loaded(&mut self, slot: u32, page: PageName, first: PageUse) -> Result<(), Failure> {
        Ok(Python::attach(|py| self.load(py, slot, page, first))?)
    }

    fn used(&mut self, slot: u32, hit: PageUse) -> Result<(), Failure> {
        let held = self.held(slot);
        let page = held.page.get();
        page.referenced.store(hit.referenced, Relaxed);
        if hit.dirties {
            page.dirty.store(true, Relaxed);
        }
        page.used_at.store(hit.time, Relaxed);
        page.uses.store(page.uses() + 1, Relaxed);
        if self.on_used.is_some() {
            Python::attach(|py| held.pass_to(py, self.on_used.as_ref()))?;
        }
        Ok(())
    }

    fn removed(&mut self, slot: u32) -> Result<(), Failure> {
        Ok(Python::attach(|py| self.remove(py, slot))?)
    }

    fn passed_on(&mut self, slot: u32, leaving: (u32, u64), remaining: (u32, u64)) {
        let page = self.held(slot).page.get();
        if page.mapping() == leaving {
            page.set_mapping(remaining);
        }
    }

    fn victim(
        &mut self,
        incoming: PageName,
        time: i64,
        cleaned: Option<&mut Vec<u32>>,
    ) -> Result<u32, Failure> {
        Ok(Python::attach(|py| self.choose(py, incoming, time, cleaned))?)
    }

    fn try_clone(&self) -> Result<Box<dyn Chooser>, Failure> {
        Ok(Box::new(Python::attach(|py| self.deep_copy(py))?))
    }
}
