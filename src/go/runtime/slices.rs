//! Slices and maps.
use std::sync::Arc;

use distlab_sim::SortedMap;

use super::heap::{Cells, Form, Key, Map, Name, Object, Slice};
use super::machine::{Context, ExecResult, Machine, Registers};
use super::program::{Growth, Program, Shape, TypeId};
use super::races::{AccessKind, Shadow, access};
use super::word::{NIL, Word};

/// The size classes of Go's allocator in bytes (`runtime/sizeclasses.go`). The capacity of a growing slice is
/// rounded up to the next class.
const SIZE_CLASSES: [usize; 68] = [
    8, 16, 24, 32, 48, 64, 80, 96, 112, 128, 144, 160, 176, 192, 208, 224, 240, 256, 288, 320, 352, 384, 416,
    448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304, 2688, 3072, 3200,
    3456, 4096, 4864, 5120, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880, 12288, 13568,
    14336, 16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
];
const PAGE: usize = 8_192;

impl Machine {
    /// Returns the slice header that `word` refers to. Nil gives an empty slice.
    pub(super) fn slice(&self, word: Word) -> Slice {
        match self.heap.get(word) {
            Object::Slice(slice) => *slice,
            _ => Slice { array: NIL, length: 0, capacity: 0 },
        }
    }

    /// Returns a reference to an element of a slice, or starts a Go panic if `index` is out of range.
    #[inline]
    pub(super) fn item(&mut self, slice: Word, index: Word) -> ExecResult<Word> {
        let slice = self.slice(slice);
        if index as u64 >= u64::from(slice.length) {
            return Err(self.out_of_range(index, slice.length as usize));
        }
        Ok(slice.array + index)
    }

    /// Implements `make` for a slice. The argument area holds the length and the capacity (-1 if omitted).
    pub(super) fn make_slice(&mut self, cx: Context, regs: &Registers, site: u32) -> ExecResult<Word> {
        let (length, capacity) = (regs.0[cx.own], regs.0[cx.own + 1]);
        let capacity = if capacity == -1 { length } else { capacity };
        if !(0..=i64::from(u32::MAX)).contains(&length) {
            return Err(self.panic("runtime error: makeslice: len out of range"));
        }
        if capacity < length {
            return Err(self.panic("runtime error: makeslice: cap out of range"));
        }
        let (of, name) = (cx.program.sites[site as usize].of, Name { site, within: NIL });
        self.check_array_allocation(cx.program, of, capacity as u64)?;
        let array = self.array(cx.program, of, capacity as usize, name);
        Ok(self.heap.add(Object::Slice(Slice { array, length: length as u32, capacity: capacity as u32 })))
    }

    /// Evaluates a slice expression on an array (if `of_array`) or a slice. The argument area holds the three
    /// bounds; -1 means omitted.
    pub(super) fn part(
        &mut self,
        cx: Context,
        regs: &Registers,
        from: Word,
        of_array: bool,
    ) -> ExecResult<Word> {
        let whole = if of_array {
            let Object::Cells(cells) = self.heap.get(from) else { return Err(self.nil_pointer()) };
            let length = cells.words.len() as u32;
            Slice { array: from, length, capacity: length }
        } else {
            self.slice(from)
        };
        let given = |at: usize, otherwise: u32| match regs.0[cx.own + at] {
            -1 => otherwise.into(),
            bound => bound,
        };
        let (low, high, max) = (given(0, 0), given(1, whole.length), given(2, whole.capacity));
        let of = if of_array { "length" } else { "capacity" };
        let limit = Word::from(whole.capacity);
        let bounds = if !(0..=limit).contains(&max) {
            format!("[::{max}] with {of} {limit}")
        } else if !(0..=max).contains(&high) {
            format!("[:{high}] with {of} {max}")
        } else if !(0..=high).contains(&low) {
            format!("[{low}:{high}]")
        } else if whole.array == NIL {
            return Ok(NIL);
        } else {
            let part =
                Slice { array: whole.array + low, length: (high - low) as u32, capacity: (max - low) as u32 };
            return Ok(self.heap.add(Object::Slice(part)));
        };
        Err(self.panic(format!("runtime error: slice bounds out of range {bounds}")))
    }

    /// Returns the slice extended by `growth.by` elements. Reallocates and copies if the capacity is too
    /// small.
    pub(super) fn grow(&mut self, cx: Context, word: Word, growth: Growth) -> ExecResult<Word> {
        self.grow_of(cx, word, growth, cx.program.sites[growth.site as usize].of)
    }

    /// Like `grow`, with an explicit element type.
    fn grow_of(&mut self, cx: Context, word: Word, growth: Growth, of: TypeId) -> ExecResult<Word> {
        let slice = self.slice(word);
        let length = slice.length + growth.by;
        let mut grown = Slice { length, ..slice };
        if length > slice.capacity || slice.array == NIL {
            grown.capacity =
                capacity(slice.capacity as usize, length as usize, size_of(cx.program, of)) as u32;
            self.check_array_allocation(cx.program, of, grown.capacity.into())?;
            let name = match self.heap.get(slice.array).name() {
                Some(name) => name,
                None => Name { site: growth.site, within: NIL },
            };
            grown.array = self.array(cx.program, of, grown.capacity as usize, name);
            for at in 0..slice.length as usize {
                self.transfer(cx, (grown.array, at), (slice.array, at))?;
            }
        }
        Ok(self.heap.add(Object::Slice(grown)))
    }

    pub(super) fn append_all(&mut self, cx: Context, word: Word, other: Word) -> ExecResult<Word> {
        let (slice, more) = (self.slice(word), self.slice(other));
        if more.length == 0 {
            return Ok(word);
        }
        let array = |it| if let Object::Cells(cells) = self.heap.get(it) { Some(cells) } else { None };
        let known = [slice.array, more.array].into_iter().find_map(array);
        let Cells { name, of, .. } = *known.expect("a slice with elements has an array");
        let grown = self.grow_of(cx, word, Growth { site: name.site, by: more.length }, of)?;
        let array = self.slice(grown).array;
        for at in 0..more.length as usize {
            self.transfer(cx, (array, slice.length as usize + at), (more.array, at))?;
        }
        Ok(grown)
    }

    /// Implements `copy`, and returns the number of copied elements. The slices may overlap.
    pub(super) fn copy_items(&mut self, cx: Context, into: Word, from: Word) -> ExecResult<Word> {
        let (into, from) = (self.slice(into), self.slice(from));
        let count = into.length.min(from.length) as usize;
        let upwards = into.array <= from.array;
        for step in 0..count {
            let at = if upwards { step } else { count - 1 - step };
            self.transfer(cx, (into.array, at), (from.array, at))?;
        }
        Ok(count as Word)
    }

    // --- maps -----------------------------------------------------------------------------------------

    pub(super) fn make_map(&mut self, program: &Program, site: u32) -> Word {
        let Shape::Map { key, value } = *program.shape(program.sites[site as usize].of) else {
            unreachable!("the allocation site of a map has a map type");
        };
        let name = Name { site, within: NIL };
        let (entries, shadow) = (SortedMap::new(), Shadow::default());
        self.heap.add(Object::Map(Box::new(Map { entries, key, value, shadow, name, shared: false })))
    }

    fn key(&self, program: &Program, map: &Map, word: Word) -> Key {
        match program.shape(map.key) {
            Shape::Text => Key::Text(self.text(program, word).into()),
            _ => Key::Word(word),
        }
    }

    /// Records an access to a map. The race detector treats the whole map as one variable.
    fn record_map_access(&mut self, cx: Context, word: Word, manner: AccessKind) {
        if !self.races.on || self.births.len() == 1 {
            return;
        }
        let goroutine = &self.goroutines[cx.me as usize];
        let Some(place) = goroutine.place else { return };
        let Object::Map(map) = self.heap.get_mut(word) else { return };
        let now = access(&goroutine.clock, place, goroutine.number, cx.location);
        if let Some(earlier) = map.shadow.access(now, manner, &goroutine.clock) {
            self.report_race(cx.program, word, earlier, (now, manner));
        }
    }

    pub(super) fn map_get(&mut self, cx: Context, word: Word, key: Word) -> Option<Word> {
        self.record_map_access(cx, word, AccessKind::Read);
        let Object::Map(map) = self.heap.get(word) else { return None };
        map.entries.get(&self.key(cx.program, map, key)).copied()
    }

    pub(super) fn map_set(&mut self, cx: Context, word: Word, key: Word, value: Option<Word>) -> ExecResult {
        self.record_map_access(cx, word, AccessKind::Write);
        let Object::Map(map) = self.heap.get(word) else {
            return match value {
                Some(_) => Err(self.panic("assignment to entry in nil map")),
                None => Ok(()),
            };
        };
        let (key, shared) = (self.key(cx.program, map, key), map.shared);
        self.heap.spend(8 + key.text_words());
        if let (true, Some(value)) = (shared, value) {
            self.share(cx.program, value);
        }
        if let Object::Map(map) = self.heap.get_mut(word) {
            match value {
                Some(value) => map.entries.insert(key, value),
                None => map.entries.remove(&key),
            };
        }
        Ok(())
    }

    /// Returns the keys as a slice. As in Go, iteration starts at a random key; in model checking it starts
    /// at the smallest.
    pub(super) fn map_keys(&mut self, cx: Context, word: Word) -> Word {
        self.record_map_access(cx, word, AccessKind::Read);
        let Object::Map(map) = self.heap.get(word) else { return NIL };
        let (of, name, count) = (map.key, map.name, map.entries.len());
        let keys: Vec<Key> = map.entries.keys().cloned().collect();
        let first = if count > 1 && self.is_random() { self.choose(count as u64) as usize } else { 0 };
        let words: Vec<Word> = keys[first.min(count)..]
            .iter()
            .chain(&keys[..first.min(count)])
            .map(|key| match key {
                Key::Word(word) => *word,
                Key::Text(text) => self.new_text(Arc::clone(text)),
            })
            .collect();
        let array = self.array(cx.program, of, count, name);
        if let Object::Cells(cells) = self.heap.get_mut(array) {
            debug_assert_eq!(cells.form, Form::Array);
            cells.words = words.into();
        }
        let length = count as u32;
        self.heap.add(Object::Slice(Slice { array, length, capacity: length }))
    }

    pub(super) fn map_length(&mut self, cx: Context, word: Word) -> Word {
        self.record_map_access(cx, word, AccessKind::Read);
        match self.heap.get(word) {
            Object::Map(map) => map.entries.len() as Word,
            _ => 0,
        }
    }
}

/// Returns the capacity that Go gives a slice that must grow to `needed` elements of `size` bytes each.
fn capacity(old: usize, needed: usize, size: usize) -> usize {
    let mut new = old;
    if needed > 2 * old {
        new = needed;
    } else if old < 256 {
        new = 2 * old;
    } else {
        while new < needed {
            new += (new + 3 * 256) / 4;
        }
    }
    let bytes = new * size;
    let bytes = SIZE_CLASSES.iter().find(|it| **it >= bytes).copied().unwrap_or(bytes.div_ceil(PAGE) * PAGE);
    bytes.checked_div(size).unwrap_or(needed)
}

/// Returns the size in bytes of a value of this type in Go on a 64-bit machine.
fn size_of(program: &Program, of: TypeId) -> usize {
    match program.shape(of) {
        Shape::Int { bytes, .. } => usize::from(*bytes),
        Shape::Bool => 1,
        Shape::Text | Shape::Error | Shape::Any => 16,
        Shape::Slice { .. } | Shape::Time | Shape::RwMutex => 24,
        Shape::Array { length, of } => *length as usize * size_of(program, *of),
        Shape::Struct(fields) => {
            let (mut size, mut widest) = (0_usize, 1);
            for field in fields {
                let own = size_of(program, field.of);
                let aligned = own.clamp(1, 8).next_power_of_two();
                size = size.next_multiple_of(aligned) + own;
                widest = widest.max(aligned);
            }
            size.next_multiple_of(widest)
        }
        _ => 8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capacities_match_go() {
        let mut seen = vec![];
        let mut now = 0;
        for needed in 1..=2_000 {
            if needed > now {
                now = capacity(now, needed, 8);
                seen.push(now);
            }
        }
        assert_eq!(seen, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 848, 1280, 1792, 2560]);
        assert_eq!(capacity(5, 8, 8), 10);
        assert_eq!(capacity(0, 5, 8), 6);
    }
}
