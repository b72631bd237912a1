//! Steps of a counterexample, out of the core and into it.
use distlab_check::explore::world::Step;
use distlab_py_convert::bridge::from_python;
use distlab_py_convert::errors::bad_value;
use distlab_sim::{NodeId, OpId};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString};

use super::world::name;
use crate::actor::{Actor, Msg};
use crate::shown;
use crate::world::Inner;

type Object<'py> = Bound<'py, PyAny>;

impl Inner {
    /// A step as a dict of its kind and its facts; one without facts as its kind alone.
    pub fn show_step<'py>(&self, py: Python<'py>, step: &Step<Actor>) -> PyResult<Object<'py>> {
        let facts = PyDict::new(py);
        let kind = match step {
            Step::Heal => return Ok(PyString::intern(py, "heal").into_any()),
            Step::Deliver { .. }
            | Step::Duplicate { .. }
            | Step::Drop { .. }
            | Step::Lie { .. }
            | Step::Cut { .. } => self.show_step_of_network(&facts, step)?,
            _ => self.show_step_of_node(&facts, step)?,
        };
        let shown = PyDict::new(py);
        shown.set_item(PyString::intern(py, kind), facts)?;
        Ok(shown.into_any())
    }

    fn say<'py>(&self, py: Python<'py>, msg: &Msg) -> PyResult<Object<'py>> {
        shown::msg(py, &self.scene.names, msg)
    }

    /// What happened to messages.
    fn show_step_of_network(&self, facts: &Bound<'_, PyDict>, step: &Step<Actor>) -> PyResult<&'static str> {
        let py = facts.py();
        let node = |id: NodeId| name(py, &self.scene, id).into_any();
        let message = |from: NodeId, to: NodeId, msg: &Msg| {
            set(facts, "from", node(from))?;
            set(facts, "to", node(to))?;
            set(facts, "msg", self.say(py, msg)?)
        };
        match step {
            Step::Deliver { from, to, msg, choices } | Step::Duplicate { from, to, msg, choices } => {
                message(*from, *to, msg)?;
                made(facts, choices)?;
                Ok(if matches!(step, Step::Deliver { .. }) { "deliver" } else { "duplicate" })
            }
            Step::Cut { groups, lost } => {
                set(facts, "groups", self.show_groups(py, groups)?)?;
                let row = |(from, to, msg): &(NodeId, NodeId, Msg)| {
                    Ok((node(*from), node(*to), self.say(py, msg)?))
                };
                let rows: Vec<_> = lost.iter().map(row).collect::<PyResult<_>>()?;
                if !rows.is_empty() {
                    set(facts, "lost", PyList::new(py, rows)?.into_any())?;
                }
                Ok("cut")
            }
            Step::Drop { from, to, msg } => {
                message(*from, *to, msg)?;
                Ok("drop")
            }
            Step::Lie { from, to, msg, instead } => {
                message(*from, *to, msg)?;
                set(facts, "instead", self.say(py, instead)?)?;
                Ok("lie")
            }
            _ => unreachable!("a step of a node"),
        }
    }

    /// What happened to a node.
    fn show_step_of_node(&self, facts: &Bound<'_, PyDict>, step: &Step<Actor>) -> PyResult<&'static str> {
        let (py, names) = (facts.py(), &self.scene.names);
        let node = |id: NodeId| name(py, &self.scene, id).into_any();
        let of = |id: &NodeId| set(facts, "node", node(*id));
        let (kind, choices): (_, &[u32]) = match step {
            Step::Fire { node: id, timer, choices } => {
                of(id)?;
                set(facts, "timer", shown::timer(py, names, timer)?)?;
                ("fire", choices)
            }
            Step::Call { node: id, op, call, choices } => {
                of(id)?;
                set(facts, "op", op.0.into_pyobject(py)?.into_any())?;
                set(facts, "call", shown::call(py, names, call)?)?;
                ("call", choices)
            }
            Step::Notice { node: id, of: crashed, choices } => {
                of(id)?;
                set(facts, "of", node(*crashed))?;
                ("notice", choices)
            }
            Step::Crash { node: id, lost } => {
                of(id)?;
                let row = |(to, msg): &(NodeId, Msg)| Ok((node(*to), self.say(py, msg)?));
                let rows: Vec<_> = lost.iter().map(row).collect::<PyResult<_>>()?;
                if !rows.is_empty() {
                    set(facts, "lost", PyList::new(py, rows)?.into_any())?;
                }
                ("crash", &[])
            }
            Step::Sync { node: id } => of(id).map(|()| ("sync", &[][..]))?,
            Step::Start { node: id, choices } => of(id).map(|()| ("start", &choices[..]))?,
            Step::Recover { node: id, choices } => of(id).map(|()| ("recover", &choices[..]))?,
            _ => unreachable!("a step of the network"),
        };
        made(facts, choices)?;
        Ok(kind)
    }

    fn show_groups<'py>(&self, py: Python<'py>, groups: &[Vec<NodeId>; 2]) -> PyResult<Object<'py>> {
        let named = |group: &Vec<NodeId>| PyList::new(py, group.iter().map(|it| name(py, &self.scene, *it)));
        let named = groups.iter().map(named).collect::<PyResult<Vec<_>>>()?;
        Ok(PyList::new(py, named)?.into_any())
    }

    /// A step, as [`show_step`](Self::show_step) has it.
    pub fn read_step(&self, step: &Object<'_>) -> PyResult<Step<Actor>> {
        let wrong =
            || bad_value("step", step, "a step of a counterexample, such as {'crash': {'node': 'n0'}}");
        if step.extract::<&str>().is_ok_and(|it| it == "heal") {
            return Ok(Step::Heal);
        }
        let outer = step.cast::<PyDict>().map_err(|_| wrong())?;
        let (kind, facts) = outer.iter().next().filter(|_| outer.len() == 1).ok_or_else(wrong)?;
        let facts = Facts { inner: self, facts: facts.cast_into::<PyDict>().map_err(|_| wrong())? };
        let kind: String = kind.extract().map_err(|_| wrong())?;
        Ok(match kind.as_str() {
            "deliver" | "duplicate" | "drop" => {
                let (from, to, choices) = (facts.node("from")?, facts.node("to")?, facts.choices()?);
                let msg = self.read_msg(to, &facts.get("msg")?)?;
                match kind.as_str() {
                    "deliver" => Step::Deliver { from, to, msg, choices },
                    "duplicate" => Step::Duplicate { from, to, msg, choices },
                    _ => Step::Drop { from, to, msg },
                }
            }
            "lie" => {
                let (from, to) = (facts.node("from")?, facts.node("to")?);
                let [msg, instead] = ["msg", "instead"].map(|it| self.read_msg(to, &facts.get(it)?));
                Step::Lie { from, to, msg: msg?, instead: instead? }
            }
            "fire" => {
                let node = facts.node("node")?;
                let timer = self.read_timer(node, &facts.get("timer")?)?;
                Step::Fire { node, timer, choices: facts.choices()? }
            }
            "start" => Step::Start { node: facts.node("node")?, choices: facts.choices()? },
            "call" => {
                let node = facts.node("node")?;
                let (op, call) =
                    (OpId(facts.get("op")?.extract()?), self.read_call(node, &facts.get("call")?)?);
                Step::Call { node, op, call, choices: facts.choices()? }
            }
            "sync" => Step::Sync { node: facts.node("node")? },
            "notice" => {
                Step::Notice { node: facts.node("node")?, of: facts.node("of")?, choices: facts.choices()? }
            }
            "crash" => Step::Crash { node: facts.node("node")?, lost: facts.lost_by_one()? },
            "recover" => Step::Recover { node: facts.node("node")?, choices: facts.choices()? },
            "cut" => Step::Cut { groups: facts.groups()?, lost: facts.lost_across()? },
            _ => return Err(wrong()),
        })
    }
}

fn set(facts: &Bound<'_, PyDict>, key: &str, value: Object<'_>) -> PyResult<()> {
    facts.set_item(PyString::intern(facts.py(), key), value)
}

/// How the questions of a handler were answered, if it had any.
fn made(facts: &Bound<'_, PyDict>, choices: &[u32]) -> PyResult<()> {
    if choices.is_empty() {
        Ok(())
    } else {
        set(facts, "choices", PyList::new(facts.py(), choices)?.into_any())
    }
}

/// The facts of a step that is read.
struct Facts<'a, 'py> {
    inner: &'a Inner,
    facts: Bound<'py, PyDict>,
}

impl<'py> Facts<'_, 'py> {
    fn get(&self, key: &str) -> PyResult<Object<'py>> {
        let found = self.facts.get_item(key)?;
        found.ok_or_else(|| bad_value("step", self.facts.as_any(), format!("a step with {key:?}")))
    }
    fn node(&self, key: &str) -> PyResult<NodeId> {
        self.inner.scene.names.find(&self.get(key)?)
    }
    fn choices(&self) -> PyResult<Vec<u32>> {
        self.facts.get_item("choices")?.map_or(Ok(Vec::new()), |it| from_python(&it, None, "step.choices"))
    }
    fn lost(&self) -> PyResult<Vec<Vec<Object<'py>>>> {
        self.facts.get_item("lost")?.map_or(Ok(Vec::new()), |it| it.extract())
    }
    fn lost_by_one(&self) -> PyResult<Vec<(NodeId, Msg)>> {
        let row = |row: &Vec<Object<'py>>| {
            let [to, msg] = &row[..] else {
                return Err(bad_value("step", self.facts.as_any(), "lost messages as (to, message)"));
            };
            let to = self.inner.scene.names.find(to)?;
            Ok((to, self.inner.read_msg(to, msg)?))
        };
        self.lost()?.iter().map(row).collect()
    }
    fn lost_across(&self) -> PyResult<Vec<(NodeId, NodeId, Msg)>> {
        let row = |row: &Vec<Object<'py>>| {
            let [from, to, msg] = &row[..] else {
                return Err(bad_value("step", self.facts.as_any(), "lost messages as (from, to, message)"));
            };
            let (from, to) = (self.inner.scene.names.find(from)?, self.inner.scene.names.find(to)?);
            Ok((from, to, self.inner.read_msg(to, msg)?))
        };
        self.lost()?.iter().map(row).collect()
    }
    fn groups(&self) -> PyResult<[Vec<NodeId>; 2]> {
        let groups: Vec<Vec<Object<'py>>> = self.get("groups")?.extract()?;
        let named = |group: &Vec<Object<'py>>| {
            group.iter().map(|it| self.inner.scene.names.find(it)).collect::<PyResult<Vec<_>>>()
        };
        let groups: Vec<_> = groups.iter().map(named).collect::<PyResult<_>>()?;
        groups.try_into().map_err(|_| bad_value("step", self.facts.as_any(), "two groups of nodes"))
    }
}
