//! Converts the status of a Python node to a report for the checkers of consensus.
//!
//! Only the entries that differ from the node's previous status are converted. To find them, each step compares the
//! last [`TAIL`] entries of a collection. It compares all n entries once in n/8 steps, so the cost of a run stays
//! linear. Any entry may be rewritten by a bug, so the caller also asks for a full comparison when a run ends.
use distlab_check::consensus::{PaxosReport, RaftEntry, RaftReport};
use distlab_py_convert::bridge::Names;
use distlab_py_convert::errors::{bad_type, bad_value};
use distlab_py_convert::plain::Plain;
use distlab_sim::{SortedMap, Value};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};

use crate::owner::Owned;

type Object<'py> = Bound<'py, PyAny>;

/// The number of entries at the end of a collection that each step compares.
const TAIL: usize = 128;

/// The number of entries for each step that the full comparisons cost on average.
const ENTRIES_PER_STEP: usize = 8;

/// The objects in a node's previous status.
#[derive(Clone, Default)]
pub struct Seen {
    first_index: i64,
    log: Vec<Known>,
    log_interval: Interval,
    /// A copy of the log if it is short, and none of its entries can change. Most steps leave the log as it is, and
    /// Python compares two lists of the same objects many times faster than this module can iterate over one.
    copy: Option<Owned>,
    accepted: Instances,
    chosen: Instances,
}

/// The interval between two full comparisons of one collection.
#[derive(Clone, Default)]
struct Interval {
    /// The number of steps since the last full comparison.
    steps: usize,
    /// Whether the next comparison must be a full one.
    is_over: bool,
}

impl Interval {
    /// Counts a step, and returns the number of leading entries that it may skip among the `known` ones.
    fn skippable(&mut self, known: usize) -> usize {
        self.steps += 1;
        if self.is_over || known <= TAIL || self.steps * ENTRIES_PER_STEP > known {
            *self = Self::default();
            return 0;
        }
        known - TAIL
    }
}

/// The last entry of each instance of Paxos that a node has reported.
#[derive(Clone, Default)]
struct Instances {
    /// The instances with their entries, in the order of their first reports.
    entries: Vec<[Known; 2]>,
    positions: SortedMap<Plain, usize>,
    /// The length of the dict in the previous status.
    len: usize,
    interval: Interval,
}

/// An object in a status.
#[derive(Clone)]
struct Known {
    /// The object, unless it can change.
    immutable: Option<Owned>,
    encoded: Plain,
}

impl Known {
    fn new(object: &Object<'_>, key: &str) -> PyResult<Self> {
        let encoded = Plain::encode(object, &place(key))?;
        Ok(Self { immutable: (!encoded.is_mutable()).then(|| Owned::new(object.clone())), encoded })
    }

    /// Returns `true` if `object` has the known value.
    fn matches(&mut self, object: &Object<'_>) -> bool {
        if self.immutable.as_deref().is_some_and(|known| object.is(known)) {
            return true;
        }
        let is_equal = Plain::encode(object, "").is_ok_and(|encoded| encoded == self.encoded);
        if let Some(known) = self.immutable.as_mut().filter(|_| is_equal) {
            *known = Owned::new(object.clone());
        }
        is_equal
    }
}

/// The status of a node.
pub struct Reader<'a, 'py> {
    status: Bound<'py, PyDict>,
    names: &'a Names,
}

impl<'a, 'py> Reader<'a, 'py> {
    /// Calls `function` for the status of a node. Returns `None` if that has none of the `keys`, as for a client.
    pub fn of(
        function: &Object<'py>,
        node: Object<'py>,
        keys: &[String],
        names: &'a Names,
    ) -> PyResult<Option<Self>> {
        let status = function.call1((node,))?;
        if status.is_none() {
            return Ok(None);
        }
        let status =
            status.cast::<PyDict>().map_err(|_| bad_type("invariants[status()]", &status, "a dict"))?;
        let reader = Self { status: status.clone(), names };
        let is_specific = |key: &&String| *key != "role"; // a client may have a role too
        Ok(keys.iter().filter(is_specific).any(|key| reader.has(key)).then_some(reader))
    }

    /// Returns a key as a Python string. Those that are read after each step are created and hashed once.
    fn key(&self, key: &str) -> Bound<'py, PyString> {
        let py = self.status.py();
        match key {
            "role" => intern!(py, "role").clone(),
            "term" => intern!(py, "term").clone(),
            "voted_for" => intern!(py, "voted_for").clone(),
            "voters" => intern!(py, "voters").clone(),
            "log" => intern!(py, "log").clone(),
            "commit_index" => intern!(py, "commit_index").clone(),
            "first_index" => intern!(py, "first_index").clone(),
            "accepted" => intern!(py, "accepted").clone(),
            "chosen" => intern!(py, "chosen").clone(),
            _ => PyString::new(py, key),
        }
    }

    pub fn has(&self, key: &str) -> bool {
        self.status.contains(self.key(key)).unwrap_or(false)
    }

    /// Returns an entry of the status, or `None` as a Python object.
    pub fn get(&self, key: &str) -> PyResult<Object<'py>> {
        Ok(self
            .status
            .get_item(self.key(key))?
            .unwrap_or_else(|| self.status.py().None().into_bound(self.status.py())))
    }

    fn integer(&self, key: &str, default: i64) -> PyResult<i64> {
        self.status.get_item(self.key(key))?.map_or(Ok(default), |value| integer(&value, key))
    }

    /// Returns the report of a Raft server, whose status must have the `keys`.
    pub fn raft(&self, seen: &mut Seen, keys: &[String]) -> PyResult<RaftReport> {
        if let Some(key) = keys.iter().find(|key| !self.has(key)) {
            let allowed = format!("a dict with the key '{key}' after every step");
            return Err(bad_value("invariants[status()]", &self.status, &allowed));
        }
        let (mut report, py) = (RaftReport::default(), self.status.py());
        let role = self.get("role")?;
        let role = if role.is_instance_of::<PyString>() {
            role
        } else {
            role.getattr_opt(intern!(py, "name"))?.unwrap_or(role)
        };
        if !role.is_instance_of::<PyString>() && !role.is_none() {
            return Err(bad_type(&place("role"), &role, "a string or a member of an enumeration"));
        }
        report.is_leader =
            role.cast::<PyString>().is_ok_and(|role| role.to_string_lossy().eq_ignore_ascii_case("leader"));
        (report.term, report.commit_index) = (self.integer("term", 0)?, self.integer("commit_index", -1)?);
        let node = |name: &Object<'_>, key| {
            self.names.find(name).map_err(|_| bad_value(&place(key), name, "the name of a node"))
        };
        let (voted_for, voters) = (self.get("voted_for")?, self.get("voters")?);
        report.voted_for = (!voted_for.is_none()).then(|| node(&voted_for, "voted_for")).transpose()?;
        if voters.cast::<PyString>().is_ok_and(|voters| voters == "all") {
            report.voters = Some((0..self.names.all().len() as u32).map(distlab_sim::NodeId).collect());
        } else if !voters.is_none() {
            let voters =
                voters.try_iter().map_err(|_| bad_type(&place("voters"), &voters, "names of nodes"))?;
            let mut voters = voters.map(|name| node(&name?, "voters")).collect::<PyResult<Vec<_>>>()?;
            voters.sort_unstable();
            report.voters = Some(voters);
        }
        report.reports_votes = self.has("voted_for");
        let first_index = self.integer("first_index", 1)?;
        if std::mem::replace(&mut seen.first_index, first_index) != first_index {
            (seen.log, seen.copy) = (Vec::new(), None);
        }
        report.snapshot_index = first_index - 1;
        let log = if self.has("log") { self.get("log")? } else { PyList::empty(py).into_any() };
        seen.read_log(&log, &mut report)?;
        Ok(report)
    }

    /// Returns the report of a Paxos node. `has_instances` is whether there are several instances, if that is known.
    pub fn paxos(&self, seen: &mut Seen, has_instances: Option<bool>) -> PyResult<PaxosReport> {
        let mut report = PaxosReport::default();
        report.is_acceptor = self.has("accepted");
        let (accepted, chosen) = (self.get("accepted")?, self.get("chosen")?);
        let own = (!accepted.is_none()).then(|| accepted.is_instance_of::<PyDict>());
        for (instance, proposal) in seen.accepted.changes(&accepted, own == Some(true), "accepted")? {
            let allowed = "None, a pair of a ballot and a value, or a dict of these by instance";
            let pair = proposal.extract::<Vec<Object<'_>>>().ok().filter(|pair| pair.len() == 2);
            let pair = pair.ok_or_else(|| bad_type(&place("accepted"), &proposal, allowed))?;
            report.accepted.push((instance, ballot(&pair[0], 0)?, value(&pair[1], "accepted")?));
        }
        let has_instances = own.or(has_instances).unwrap_or_else(|| chosen.is_instance_of::<PyDict>());
        for (instance, chosen) in seen.chosen.changes(&chosen, has_instances, "chosen")? {
            report.chosen.push((instance, value(&chosen, "chosen")?));
        }
        Ok(report)
    }
}

/// Returns the name of a status entry in errors.
fn place(key: &str) -> String {
    format!("invariants[status()['{key}']]")
}

fn integer(value: &Object<'_>, key: &str) -> PyResult<i64> {
    let number = value.extract::<i64>().ok().filter(|number| number.unsigned_abs() < 1 << 62);
    number.ok_or_else(|| bad_type(&place(key), value, "an integer"))
}

fn value(value: &Object<'_>, key: &str) -> PyResult<Value> {
    Ok(Plain::encode(value, &place(key))?.comparable())
}

fn term_of(entry: &Object<'_>) -> PyResult<i64> {
    let name = intern!(entry.py(), "term");
    let term = if entry.is_exact_instance_of::<PyTuple>() {
        entry.get_item(0) // saves raising an AttributeError
    } else {
        entry.getattr(name).or_else(|_| {
            if entry.is_instance_of::<PyDict>() { entry.get_item(name) } else { entry.get_item(0) }
        })
    };
    let allowed = "entries that begin with their term, as in (term, command), or have a field `term`";
    term.and_then(|term| term.extract()).map_err(|_| bad_type(&place("log"), entry, allowed))
}

/// Converts a ballot to a value that is ordered in the same way.
fn ballot(object: &Object<'_>, depth: u32) -> PyResult<Value> {
    if object.is_instance_of::<PyString>() {
        return Ok(object.extract::<String>()?.as_str().into());
    }
    if let Ok(number) = object.extract::<i64>() {
        return Ok(number.into());
    }
    let parts = object.extract::<Vec<Object<'_>>>().ok().filter(|_| depth < 4);
    let allowed = "a ballot that is an integer, or a tuple of integers and strings";
    parts
        .ok_or_else(|| bad_type(&place("accepted"), object, allowed))?
        .iter()
        .map(|part| ballot(part, depth + 1))
        .collect()
}

impl Seen {
    /// Returns `true` if a step since the last full comparison has skipped entries.
    pub fn has_skipped(&self) -> bool {
        self.log_interval.steps + self.accepted.interval.steps + self.chosen.interval.steps > 0
    }

    /// Makes the next report compare all entries.
    pub fn compare_all_next(&mut self) {
        for interval in [&mut self.log_interval, &mut self.accepted.interval, &mut self.chosen.interval] {
            interval.is_over = true;
        }
    }

    /// Adds the entries of `log` to the report, from the first one that has changed.
    fn read_log(&mut self, log: &Object<'_>, report: &mut RaftReport) -> PyResult<()> {
        let list = match (log.cast::<PyList>(), log.cast::<PyTuple>()) {
            (Ok(list), _) => list.clone(),
            (_, Ok(tuple)) => tuple.to_list(),
            _ => return Err(bad_type(&place("log"), log, "a list of entries")),
        };
        let common = list.len().min(self.log.len());
        let skipped = self.log_interval.skippable(common);
        if self.copy.as_deref().is_some_and(|copy| log.eq(copy).unwrap_or(false)) {
            report.unchanged = self.log.len();
            return Ok(());
        }
        self.copy = None; // in case that an entry is refused
        let mut first_change = |from: usize| {
            (from..common).find(|&at| !list.get_item(at).is_ok_and(|entry| self.log[at].matches(&entry)))
        };
        report.unchanged = match first_change(skipped) {
            // A leader may have replaced more than the tail. Half of that change would look like a violation.
            Some(position) if position == skipped => first_change(0).unwrap_or(position),
            found => found.unwrap_or(common),
        };
        self.log.truncate(report.unchanged);
        for position in report.unchanged..list.len() {
            let entry = list.get_item(position)?;
            let (term, known) = (term_of(&entry)?, Known::new(&entry, "log")?);
            report.entries.push(RaftEntry::new(term, known.encoded.comparable()));
            self.log.push(known);
        }
        if list.len() <= TAIL && log.is(&list) && self.log.iter().all(|known| known.immutable.is_some()) {
            self.copy = Some(Owned::new(list.get_slice(0, list.len()).into_any()));
        }
        Ok(())
    }
}

impl Instances {
    /// Returns the instances whose entries are not `None` and have changed, with these entries.
    fn changes<'py>(
        &mut self,
        entries: &Object<'py>,
        has_instances: bool,
        key: &str,
    ) -> PyResult<Vec<(Value, Object<'py>)>> {
        let pairs = if has_instances && !entries.is_none() {
            let allowed = "a dict by instance, as 'accepted' is";
            self.candidates(entries.cast::<PyDict>().map_err(|_| bad_type(&place(key), entries, allowed))?)?
        } else {
            self.interval = Interval::default();
            vec![(entries.py().None().into_bound(entries.py()), entries.clone())]
        };
        let (mut changed, mut next) = (Vec::new(), 0);
        for (instance, entry) in pairs {
            // The instances usually come in the same order as before, which saves the lookup.
            let position = if self.entries.get_mut(next).is_some_and(|[name, _]| name.matches(&instance)) {
                next
            } else {
                let name = Plain::encode(&instance, &place(key))?;
                self.positions.get(&name).copied().unwrap_or(self.entries.len())
            };
            next = position + 1;
            if self.entries.get_mut(position).is_some_and(|[_, known]| known.matches(&entry)) {
                continue;
            }
            let (name, known) = (Known::new(&instance, key)?, Known::new(&entry, key)?);
            if !entry.is_none() {
                changed.push((position, name.encoded.comparable(), entry));
            }
            self.positions.insert(name.encoded.clone(), position);
            self.entries.splice(position..self.entries.len().min(next), [[name, known]]);
        }
        changed.sort_unstable_by_key(|(position, ..)| *position);
        Ok(changed.into_iter().map(|(_, instance, entry)| (instance, entry)).collect())
    }

    /// Returns the items of `entries` that this step compares: all, or the new ones and the tail before them.
    fn candidates<'py>(&mut self, entries: &Bound<'py, PyDict>) -> PyResult<Vec<(Object<'py>, Object<'py>)>> {
        let (py, known) = (entries.py(), std::mem::replace(&mut self.len, entries.len()));
        let skipped = self.interval.skippable(known.min(self.len));
        if skipped == 0 {
            return Ok(entries.iter().collect());
        }
        let items = py.get_type::<PyDict>().call_method1(intern!(py, "items"), (entries,))?;
        let backwards = items.call_method0(intern!(py, "__reversed__"))?.try_iter()?.take(self.len - skipped);
        let mut tail = backwards.map(|item| item?.extract()).collect::<PyResult<Vec<_>>>()?;
        tail.reverse();
        Ok(tail)
    }
}
