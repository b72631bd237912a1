//! Every key with its writes and reads, and what each of them covers.
use distlab_sim::{Outcome, Value};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::bits::Bits;
use crate::consistency::history::{History, Kind, NULL};
use crate::consistency::{Budget, Error, Flaw};

/// All keys of a history.
pub(super) struct Objects<'h> {
    pub history: &'h History,
    pub all: Vec<Object>,
}

/// What came of looking for them.
pub(super) type Found<'h> = Option<Result<Objects<'h>, Box<Flaw>>>;

/// One key: what was written to it, and what was read, in the order in which it was asked for.
#[derive(Default)]
pub(super) struct Object {
    pub writes: Vec<Write>,
    pub reads: Vec<Read>,
}

/// A write, or a delete, that took effect or may have.
pub(super) struct Write {
    pub row: u32,
    /// What it has surely replaced, as places among the writes.
    pub sources: Vec<usize>,
    /// Itself, and all that can have been replaced for it, as places among the writes.
    pub covers: Bits,
    /// Of these, what surely was.
    pub surely: Bits,
}

/// A read that was answered.
pub(super) struct Read {
    pub row: u32,
    /// The writes that it has surely returned, as places.
    pub sources: Vec<usize>,
    /// If it returned nothing: the deletes that it can have seen, or not.
    pub deletes: Vec<usize>,
    /// All that it can have seen, and what was replaced for that.
    pub covers: Bits,
}

/// No number of a value: nobody wrote it by itself.
const UNKNOWN: u32 = u32::MAX;

impl Write {
    /// Whether it was answered before some event.
    pub fn is_answered(&self, history: &History, event: u32) -> bool {
        history.status[self.row as usize] == Outcome::Ok && history.completed[self.row as usize] < event
    }
}

impl<'h> Objects<'h> {
    /// All keys; a flaw, if a read returned what nobody can have written; `None`, if they take too much memory.
    pub fn of(history: &'h History, budget: &Budget<'_>) -> Result<Found<'h>, Error> {
        let mut rows: IndexMap<u32, (Vec<u32>, Vec<u32>), FxBuildHasher> = IndexMap::default();
        for row in 0..history.len() {
            let (writes, reads) = rows.entry(history.key[row]).or_default();
            match history.kind[row] {
                Kind::READ if history.status[row] == Outcome::Ok => reads.push(row as u32),
                Kind::WRITE | Kind::DELETE if history.status[row] != Outcome::Fail => writes.push(row as u32),
                Kind::READ | Kind::WRITE | Kind::DELETE => {}
                kind => {
                    return Err(Error::UnknownKind {
                        row,
                        what: history.describe(row),
                        spec: "siblings".to_owned(),
                        kind: history.names.kinds.name(kind).clone(),
                        allowed: "read, write, delete".to_owned(),
                    });
                }
            }
        }
        let bytes = |(writes, reads): &(Vec<u32>, Vec<u32>)| {
            (2 * writes.len() + reads.len()) * (writes.len() / 8 + 40)
        };
        if rows.values().map(bytes).sum::<usize>() as u64 > budget.memory_bytes {
            return Ok(None);
        }
        let mut all = Vec::with_capacity(rows.len());
        for (mut writes, mut reads) in rows.into_values() {
            writes.sort_unstable_by_key(|row| history.invoked[*row as usize]);
            reads.sort_unstable_by_key(|row| history.invoked[*row as usize]);
            match Object::of(history, &writes, &reads) {
                Ok(object) => all.push(object),
                Err(flaw) => return Ok(Some(Err(flaw))),
            }
            if (budget.stop)() {
                return Ok(None);
            }
        }
        Ok(Some(Ok(Self { history, all })))
    }
}

impl Object {
    fn of(history: &History, writes: &[u32], reads: &[u32]) -> Result<Self, Box<Flaw>> {
        let count = writes.len();
        let (written, mut object) = (Written::of(history, writes), Self::default());
        let mut replaced = Vec::with_capacity(count);
        for (place, row) in writes.iter().enumerate() {
            let at = *row as usize;
            let (mut own, mut sources, mut surely) = (Vec::new(), Vec::new(), Bits::none(count));
            let mut covers = surely.clone();
            let is_answered = history.status[at] == Outcome::Ok;
            let begun =
                |it: usize| !is_answered || history.invoked[writes[it] as usize] < history.completed[at];
            match history.names.values.value(history.result[at]) {
                Value::List(_) => {
                    let values = several(history, history.result[at]);
                    for value in values.iter().copied() {
                        // An update replaces what it has read, and that may have been asked after it.
                        let found: Vec<usize> = written.by(value, |it| it != place && begun(it)).collect();
                        let earlier = only(&found).filter(|it| *it < place);
                        sources.extend(earlier.filter(|_| !history.is_initial(value)));
                        own.extend(found);
                    }
                    if values.is_empty() {
                        // There may have been a delete that is forgotten.
                        own.extend(written.by(NULL, |it| it < place));
                    }
                    sources.iter().for_each(|it| surely.join(&object.writes[*it].surely));
                }
                _ => {
                    // Nobody says what it replaced.
                    covers = Bits::below(if is_answered { place } else { count }, count);
                    surely = Bits::below(place, count);
                }
            }
            covers.add(place);
            surely.add(place);
            object.writes.push(Write { row: *row, sources, covers, surely });
            replaced.push(own);
        }
        join(&mut object.writes, &replaced);
        for row in reads {
            let at = *row as usize;
            let returned = several(history, history.result[at]);
            let end = history.completed[at];
            let begun = |place: usize| history.invoked[writes[place] as usize] < end;
            let (mut covers, mut sources) = (Bits::none(count), Vec::new());
            for value in returned.iter().copied() {
                let found: Vec<usize> = written.by(value, begun).collect();
                if found.is_empty() && !history.is_initial(value) {
                    return Err(Box::new(unwritten(history, *row, value)));
                }
                found.iter().for_each(|it| covers.join(&object.writes[*it].covers));
                sources.extend(only(&found).filter(|_| !history.is_initial(value)));
            }
            let gone = if returned.is_empty() { written.by(NULL, begun).collect() } else { Vec::new() };
            gone.iter().for_each(|it| covers.join(&object.writes[*it].covers));
            object.reads.push(Read { row: *row, sources, deletes: gone, covers });
        }
        Ok(object)
    }

    /// The writes that were answered before some event.
    pub fn answered(&self, history: &History, event: u32) -> Bits {
        let mut all = Bits::none(self.writes.len());
        let before = self.writes.iter().enumerate().filter(|(_, it)| it.is_answered(history, event));
        before.for_each(|(at, _)| all.add(at));
        all
    }

    /// What a read has surely seen, if it covers some writes. Nothing is what a key has before the first write, and after a delete:
    /// which one that was is sure if no other can have replaced one of these writes.
    pub fn seen(&self, read: &Read, known: &Bits) -> Vec<usize> {
        let mut seen = read.sources.clone();
        if read.deletes.is_empty() {
            return seen;
        }
        for write in known.iter() {
            let mut by = read.deletes.iter().filter(|it| self.writes[**it].covers.has(write));
            if let (Some(one), None) = (by.next(), by.next())
                && !seen.contains(one)
            {
                seen.push(*one);
            }
        }
        seen
    }

    /// What a read surely covers, if it covers some writes.
    pub fn surely(&self, read: &Read, known: &Bits) -> Bits {
        let mut all = Bits::none(self.writes.len());
        self.seen(read, known).iter().for_each(|it| all.join(&self.writes[*it].surely));
        all
    }
}

/// The only one of several.
fn only(several: &[usize]) -> impl Iterator<Item = usize> {
    (several.len() == 1).then(|| several[0]).into_iter()
}

/// Who wrote what, as places.
struct Written<'h> {
    history: &'h History,
    places: IndexMap<u32, Vec<usize>, FxBuildHasher>,
    /// Updates without an answer: nobody knows which values they made one of.
    unknown: Vec<usize>,
}

impl<'h> Written<'h> {
    fn of(history: &'h History, writes: &[u32]) -> Self {
        let (places, unknown) = (IndexMap::default(), Vec::new());
        let mut all = Self { history, places, unknown };
        for (place, row) in writes.iter().enumerate() {
            let at = *row as usize;
            let value = if history.kind[at] == Kind::DELETE { NULL } else { history.argument[at] };
            let is_known =
                history.kind[at] == Kind::DELETE || value != NULL || history.status[at] == Outcome::Ok;
            let places = if is_known { all.places.entry(value).or_default() } else { &mut all.unknown };
            places.push(place);
        }
        all
    }

    /// The writes of a value that can have been seen.
    fn by(&self, value: u32, seen: impl Fn(usize) -> bool) -> impl Iterator<Item = usize> {
        let is_list = value == UNKNOWN || matches!(self.history.names.values.value(value), Value::List(_));
        let merged = self.unknown.iter().filter(move |_| is_list);
        self.places.get(&value).into_iter().flatten().chain(merged).copied().filter(move |it| seen(*it))
    }
}

/// Adds to what each write replaced all that had been replaced for that. Once is enough, unless something was asked after what
/// replaced it.
fn join(writes: &mut [Write], replaced: &[Vec<usize>]) {
    let is_in_order = replaced.iter().enumerate().all(|(place, all)| all.iter().all(|it| *it < place));
    loop {
        let mut is_new = false;
        for (place, all) in replaced.iter().enumerate() {
            let mut covers = std::mem::take(&mut writes[place].covers);
            let known = covers.clone();
            all.iter().for_each(|it| covers.join(&writes[*it].covers));
            is_new |= covers != known;
            writes[place].covers = covers;
        }
        if is_in_order || !is_new {
            return;
        }
    }
}

/// The numbers of the values in a list; of anything else, its own.
fn several(history: &History, number: u32) -> Vec<u32> {
    match history.names.values.value(number) {
        Value::List(items) => {
            items.iter().map(|it| history.names.values.number(it).unwrap_or(UNKNOWN)).collect()
        }
        Value::Null => Vec::new(),
        _ => vec![number],
    }
}

fn unwritten(history: &History, read: u32, value: u32) -> Flaw {
    let key = history.key[read as usize];
    let same = |row: &usize| {
        history.key[*row] == key && history.kind[*row] == Kind::WRITE && history.argument[*row] == value
    };
    let writer = (0..history.len()).find(same);
    let what = history.describe(read as usize);
    let why = match writer {
        Some(row) if history.status[row] == Outcome::Fail => "which failed",
        Some(_) => "which was asked only after that",
        None => "and nobody wrote one of the values",
    };
    let writer_is =
        writer.map_or(String::new(), |row| format!("returns what {} wrote, ", history.describe(row)));
    Flaw {
        anomaly: "value out of nowhere".to_owned(),
        reason: format!("{what} {writer_is}{why}."),
        culprits: std::iter::once(read).chain(writer.map(|it| it as u32)).collect(),
        ..Flaw::default()
    }
}
