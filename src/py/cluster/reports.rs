//! Converts the status of a Python node to a report for the checkers of consensus.
//!
//! Only the entries that differ from the node's previous status are converted.
use std::sync::Arc;

use distlab_check::consensus::{PaxosReport, RaftEntry, RaftReport};
use distlab_py_convert::bridge::Names;
use distlab_py_convert::errors::{bad_type, bad_value};
use distlab_py_convert::plain::Plain;
use distlab_sim::Value;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};

type Object<'py> = Bound<'py, PyAny>;

/// The objects in a node's previous status.
#[derive(Clone, Default)]
pub struct Seen {
    first_index: i64,
    log: Vec<Known>,
    /// A copy of the log if none of its entries can change. Most steps leave the log as it is, and Python compares two
    /// lists of the same objects many times faster than this module can iterate over one.
    copy: Option<Arc<Py<PyAny>>>,
    /// The instances in `accepted` and in `chosen`, with their entries.
    accepted: Vec<[Known; 2]>,
    chosen: Vec<[Known; 2]>,
}

/// An object in a status.
#[derive(Clone)]
struct Known {
    /// The object, unless it can change.
    immutable: Option<Arc<Py<PyAny>>>,
    encoded: Plain,
}

impl Known {
    fn new(object: &Object<'_>, key: &str) -> PyResult<Self> {
        let encoded = Plain::encode(object, &place(key))?;
        Ok(Self { immutable: (!encoded.is_mutable()).then(|| Arc::new(object.clone().unbind())), encoded })
    }

    /// Returns `true` if `object` has the known value.
    fn matches(&mut self, object: &Object<'_>) -> bool {
        if self.immutable.as_deref().is_some_and(|known| object.is(known)) {
            return true;
        }
        let is_equal = Plain::encode(object, "").is_ok_and(|encoded| encoded == self.encoded);
        if let Some(known) = self.immutable.as_mut().filter(|_| is_equal) {
            *known = Arc::new(object.clone().unbind());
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

    pub fn has(&self, key: &str) -> bool {
        self.status.contains(key).unwrap_or(false)
    }

    /// Returns an entry of the status, or `None` as a Python object.
    pub fn get(&self, key: &str) -> PyResult<Object<'py>> {
        Ok(self.status.get_item(key)?.unwrap_or_else(|| self.status.py().None().into_bound(self.status.py())))
    }

    fn integer(&self, key: &str, default: i64) -> PyResult<i64> {
        self.status.get_item(key)?.map_or(Ok(default), |value| integer(&value, key))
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
        let log = self.get("log")?;
        if seen.copy.as_deref().is_some_and(|copy| log.eq(copy).unwrap_or(false)) {
            report.unchanged = seen.log.len();
            return Ok(report);
        }
        let copy =
            log.cast::<PyList>().ok().map(|list| Arc::new(list.get_slice(0, list.len()).into_any().unbind()));
        let log: Vec<Object<'_>> = match (log.cast::<PyList>(), log.cast::<PyTuple>()) {
            (Ok(list), _) => list.iter().collect(),
            (_, Ok(tuple)) => tuple.iter().collect(),
            _ if !self.has("log") => Vec::new(),
            _ => return Err(bad_type(&place("log"), &log, "a list of entries")),
        };
        seen.copy = None; // in case that an entry is refused
        let differs = |(entry, known): (&Object<'_>, &mut Known)| !known.matches(entry);
        let first_changed = log.iter().zip(&mut seen.log).position(differs);
        report.unchanged = first_changed.unwrap_or(log.len().min(seen.log.len()));
        seen.log.truncate(report.unchanged);
        for entry in &log[report.unchanged..] {
            let (term, known) = (term_of(entry)?, Known::new(entry, "log")?);
            report.entries.push(RaftEntry::new(term, known.encoded.comparable()));
            seen.log.push(known);
        }
        seen.copy = copy.filter(|_| seen.log.iter().all(|known| known.immutable.is_some()));
        Ok(report)
    }

    /// Returns the report of a Paxos node. `has_instances` is whether there are several instances, if that is known.
    pub fn paxos(&self, seen: &mut Seen, has_instances: Option<bool>) -> PyResult<PaxosReport> {
        let mut report = PaxosReport::default();
        report.is_acceptor = self.has("accepted");
        let (accepted, chosen) = (self.get("accepted")?, self.get("chosen")?);
        let own = (!accepted.is_none()).then(|| accepted.is_instance_of::<PyDict>());
        for (instance, proposal) in changes(&accepted, own == Some(true), &mut seen.accepted, "accepted")? {
            let allowed = "None, a pair of a ballot and a value, or a dict of these by instance";
            let pair = proposal.extract::<Vec<Object<'_>>>().ok().filter(|pair| pair.len() == 2);
            let pair = pair.ok_or_else(|| bad_type(&place("accepted"), &proposal, allowed))?;
            report.accepted.push((instance, ballot(&pair[0], 0)?, value(&pair[1], "accepted")?));
        }
        let has_instances = own.or(has_instances).unwrap_or_else(|| chosen.is_instance_of::<PyDict>());
        for (instance, chosen) in changes(&chosen, has_instances, &mut seen.chosen, "chosen")? {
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
    let term = entry
        .getattr(name)
        .or_else(|_| if entry.is_instance_of::<PyDict>() { entry.get_item(name) } else { entry.get_item(0) });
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

/// Returns the instances whose entries are not `None` and differ from those in `seen`, with these entries.
fn changes<'py>(
    entries: &Object<'py>,
    has_instances: bool,
    seen: &mut Vec<[Known; 2]>,
    key: &str,
) -> PyResult<Vec<(Value, Object<'py>)>> {
    let pairs: Vec<_> = if has_instances && !entries.is_none() {
        let allowed = "a dict by instance, as 'accepted' is";
        entries.cast::<PyDict>().map_err(|_| bad_type(&place(key), entries, allowed))?.iter().collect()
    } else {
        vec![(entries.py().None().into_bound(entries.py()), entries.clone())]
    };
    let mut changed = Vec::new();
    for (position, (instance, entry)) in pairs.into_iter().enumerate() {
        if seen
            .get_mut(position)
            .is_some_and(|[name, known]| name.matches(&instance) && known.matches(&entry))
        {
            continue;
        }
        let known = [Known::new(&instance, key)?, Known::new(&entry, key)?];
        if !entry.is_none() {
            changed.push((known[0].encoded.comparable(), entry));
        }
        seen.splice(position..seen.len().min(position + 1), [known]);
    }
    Ok(changed)
}
