//! Formats values as Go's `fmt` package does.
//!
//! A [`Printer`] only inspects the machine. Its [`Layout`] lists the memory that it read, for the race detector,
//! and the places that a method such as `String` must fill. The Go text of `fmt` calls those methods, because
//! they may block or panic.
mod addresses;
pub(super) mod float;
mod library;
pub(super) mod quote;
pub(super) mod spec;
pub(super) mod template;
mod times;
mod values;

pub(super) use self::addresses::Addresses;
use self::spec::Spec;
pub use self::times::duration;
use super::bytes::Bytes;
use super::calls::MAX_OUTPUT_BYTES;
use super::heap::Object;
use super::machine::{Context, ExecResult, Failure, Machine};
use super::program::{Program, TypeId};
use super::races::AccessKind;
use super::word::{Word, place};

/// A value with its type.
pub(super) type Value = (TypeId, Word);

/// The formatted text, and what remains to be done for it.
#[derive(Default)]
pub(super) struct Layout {
    pub(super) text: Vec<u8>,
    pub(super) calls: Vec<Call>,
    /// The maps and runs of words that were read: a reference to the first word, and their number.
    reads: Vec<(Word, usize)>,
    /// Whether any of the memory that was read is shared.
    pub(super) reads_shared: bool,
    /// Words read or allocated. Values that share their parts can be exponentially larger than the heap.
    work: usize,
    /// The objects whose addresses were printed for the first time.
    addresses: Addresses,
    failure: Option<Failure>,
}

/// A place in the text that a method of a value fills.
pub(super) struct Call {
    /// The offset in [`Layout::text`].
    pub(super) at: usize,
    pub(super) value: Value,
    /// The value if it is a string that is a map key. Its word is then nil.
    pub(super) key: Option<Bytes>,
    pub(super) method: &'static str,
    pub(super) spec: Spec,
}

/// Formats the operands of one call.
pub(super) struct Printer<'a> {
    machine: &'a Machine,
    program: &'a Program,
    pub(super) layout: Layout,
    /// Whether the verb `%w` is allowed.
    pub(super) wraps: bool,
    /// Whether methods are ignored, as in the value of a bad verb.
    skips_methods: bool,
}

impl<'a> Printer<'a> {
    pub(super) fn new(machine: &'a Machine, program: &'a Program) -> Self {
        Self { machine, program, layout: Layout::default(), wraps: false, skips_methods: false }
    }

    pub(super) fn push(&mut self, text: impl AsRef<[u8]>) {
        self.layout.text.extend_from_slice(text.as_ref());
    }

    /// Notes a read of a map or a lock, or of `count` words from the reference `first` on.
    pub(super) fn read(&mut self, first: Word, count: usize) {
        self.layout.reads_shared |= self.machine.is_shared(first);
        self.layout.work += count;
        match self.layout.reads.last_mut() {
            Some((start, length)) if *start + *length as Word == first => *length += count,
            _ => {
                self.layout.reads.push((first, count));
                self.layout.work += 2;
            }
        }
    }

    /// Returns `true` if formatting has failed or exceeded a limit.
    pub(super) fn has_stopped(&mut self) -> bool {
        let layout = &mut self.layout;
        if layout.text.len().max(layout.work) > MAX_OUTPUT_BYTES {
            layout.failure.get_or_insert(OUTPUT_LIMIT);
        }
        layout.failure.is_some()
    }
}

/// The failure of a text that is too long.
pub(super) const OUTPUT_LIMIT: Failure = Failure::Limit("bytes of output", MAX_OUTPUT_BYTES as u64);

impl Machine {
    /// Returns the address that a reference is printed as.
    pub(super) fn address(&mut self, word: Word) -> u64 {
        let mut new = Addresses::default();
        let address = new.address(&self.addresses, word);
        self.addresses.add(&new);
        address
    }

    /// Returns a value as `%v` prints it, but without calling its methods, and cut off at the limits.
    pub(super) fn plain_text(&self, program: &Program, value: Value) -> String {
        let mut printer = Printer { skips_methods: true, ..Printer::new(self, program) };
        printer.operand(Some(value), Spec::plain());
        String::from_utf8_lossy(&printer.layout.text).into_owned()
    }

    /// Shows the reads of a layout to the race detector, and keeps its addresses. Fails if formatting did.
    pub(super) fn accept_layout(&mut self, cx: Context, layout: &mut Layout) -> ExecResult {
        let too_long = (layout.text.len() > MAX_OUTPUT_BYTES).then_some(OUTPUT_LIMIT);
        if let Some(failure) = layout.failure.take().or(too_long) {
            return Err(self.fail(failure));
        }
        self.heap.spend(layout.work);
        self.addresses.add(&layout.addresses);
        if !self.tracks_accesses() {
            return Ok(());
        }
        for &(first, count) in &layout.reads {
            match self.heap.get(first) {
                Object::Map(_) => self.record_map_access(cx, first, AccessKind::Read),
                Object::Cells(_) => (0..count)
                    .try_for_each(|at| self.record_access(cx, first, place(first) + at, AccessKind::Read))?,
                _ => self.record_lock_value_access(cx, first, AccessKind::Read),
            }
        }
        Ok(())
    }
}
