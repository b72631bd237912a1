//! A run that must survive a plan: faults, then their end, then the question whether everything works again.
//!
//! The run is the one that the same world makes with the same faults and without an ordeal: looking changes nothing.
use std::fmt;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Error, Fault, Node, NodeId, Protocol, SortedMap, Time, Value, World, label};

use crate::plans::Plan;
use crate::plans::strikes::{Strike, strikes};

/// What is asked of a run besides its invariants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Terms {
    /// When everything is repaired, whatever the plan says.
    pub healed: Time,
    /// When the last workload is over.
    pub quiet: Time,
    /// By when every operation that was asked after `healed` must be answered, and nodes agree.
    pub deadline: Time,
    /// Facts that must be alike in the end on all nodes that have every one of them, by the names of
    /// [`Protocol::status`].
    pub alike: Vec<String>,
    /// Facts that must be zero in the end on all nodes that have them, such as how much is under way.
    pub idle: Vec<String>,
    /// What a node can be in the midst of.
    pub amid: Vec<Amid>,
}

/// Something that a node can be in the midst of when it is struck: a fact of its status is above another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Amid {
    /// What it is called.
    pub words: String,
    /// Only nodes of this role; empty: all.
    pub role: String,
    /// The fact that is above.
    pub fact: String,
    /// The other one; empty: zero.
    pub above: String,
}

/// What did not work again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Broken {
    /// Operations that were asked after everything was repaired have no answer.
    Unanswered {
        /// How many.
        count: usize,
    },
    /// Nodes do not agree.
    Apart {
        /// About what.
        fact: String,
        /// What each has, by name.
        values: Vec<(String, Value)>,
    },
    /// Something is still under way.
    Busy {
        /// What.
        fact: String,
        /// How much at whom, by name.
        values: Vec<(String, Value)>,
    },
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unanswered { count } => {
                write!(f, "{count} requests sent after the last repair were never answered")
            }
            Self::Apart { fact, values } => {
                write!(f, "nodes do not agree on {fact}:")?;
                values.iter().try_for_each(|(name, value)| write!(f, " {name} {value}"))
            }
            Self::Busy { fact, values } => {
                write!(f, "{fact} is not 0 again:")?;
                values.iter().try_for_each(|(name, value)| write!(f, " {name} {value}"))
            }
        }
    }
}

/// How often to look whether everything works again, in simulated nanoseconds.
const PATIENCE: Time = 50_000_000;

/// A run on its way through a plan.
#[derive(Clone, Debug)]
pub struct Ordeal {
    terms: Terms,
    /// What is still to come, the next one last.
    strikes: Vec<Strike>,
    /// What must be taken back when everything is repaired.
    unrepaired: Vec<Fault>,
    /// How many operations had been asked by then; `None`: it is still to come.
    asked: Option<usize>,
    /// When to look next whether everything works again.
    looks_at: Time,
    /// How many events there had been when it was looked at last.
    looked_after: Option<u64>,
    seen: SortedMap<String, u64>,
    broken: Option<Broken>,
    over: bool,
}

impl Ordeal {
    /// Plans the faults in a world.
    ///
    /// # Errors
    /// As [`World::schedule`], where a fault makes no sense in this world.
    pub fn begin<P: Protocol>(world: &mut World<P>, plan: Plan, terms: Terms) -> Result<Self, Error> {
        let mut strikes = strikes(&plan);
        let unrepaired = strikes.iter().filter(|it| it.repair.is_none());
        let unrepaired = unrepaired.filter_map(|it| it.fault.repair()).collect();
        world.schedule_all(plan)?;
        strikes.reverse();
        let seen = SortedMap::new();
        Ok(Self {
            terms,
            strikes,
            unrepaired,
            asked: None,
            looks_at: 0,
            looked_after: None,
            seen,
            broken: None,
            over: false,
        })
    }

    /// Lets the world go on by at most `most` events, not beyond `until`, and no more once `goes_on` is false. False:
    /// `until` is reached, or it is all over.
    ///
    /// # Errors
    /// As [`World::step`], an invariant that does not hold among them.
    pub fn go_on<P: Protocol>(
        &mut self,
        world: &mut World<P>,
        until: Time,
        most: u64,
        mut goes_on: impl FnMut(&World<P>) -> bool,
    ) -> Result<bool, Error> {
        let mut events = 0;
        while !self.over && events < most {
            if self.strikes.last().is_some_and(|it| it.at <= world.now() + 1) {
                let strike = self.strikes.pop().expect("there is one");
                self.observe(world, &strike.fault);
                continue;
            }
            let stop = match self.strikes.last() {
                Some(strike) => strike.at - 1, // the state that it strikes
                None if self.asked.is_none() => self.terms.healed.max(world.now()),
                None => self.looks_at,
            };
            let left = most - events;
            if world.run_while(stop.min(until), left, &mut events, &mut goes_on)? {
                return Ok(true);
            }
            if stop > until {
                return Ok(false);
            }
            if self.strikes.is_empty() {
                match self.asked {
                    None => self.heal(world)?,
                    Some(asked) => self.look(world, asked),
                }
            }
        }
        Ok(!self.over)
    }

    /// Whether there is nothing more to wait for.
    pub fn is_over(&self) -> bool {
        self.over
    }

    /// What did not work again, once it is over.
    pub fn broken(&self) -> Option<&Broken> {
        self.broken.as_ref()
    }

    /// How often faults met which situation so far.
    pub fn seen(&self) -> &SortedMap<String, u64> {
        &self.seen
    }

    /// Everything ends that is still broken.
    fn heal<P: Protocol>(&mut self, world: &mut World<P>) -> Result<(), Error> {
        for fault in std::mem::take(&mut self.unrepaired) {
            world.apply(&fault)?;
        }
        if !world.cuts().is_empty() {
            world.apply(&Fault::Heal)?;
        }
        for node in (0..world.nodes().len() as u32).map(NodeId) {
            if !world.node(node).is_up() {
                world.apply(&Fault::Recover { node })?;
            } else if world.node(node).is_paused() {
                world.apply(&Fault::Resume { node })?;
            }
        }
        self.asked = Some(world.history().ops().len());
        self.looks_at = self.terms.quiet.max(world.now());
        Ok(())
    }

    /// Whether everything works again: if not, there is time until the deadline.
    fn look<P: Protocol>(&mut self, world: &World<P>, asked: usize) {
        // Hours may pass in which nothing happens.
        let changed = self.looked_after.replace(world.metrics().events) != Some(world.metrics().events);
        let Terms { quiet, deadline, ref alike, ref idle, .. } = self.terms;
        if changed || world.now() >= deadline {
            // An endless workload always has a request in flight. At the deadline, recent requests do not count.
            let overdue = if world.now() >= deadline { quiet.midpoint(deadline) } else { Time::MAX };
            let ops = world.history().ops().iter_from(asked);
            let open = ops.filter(|op| op.answer.is_none() && op.called_at <= overdue).count();
            self.broken = match open {
                0 => idle.iter().find_map(|it| busy(world, it)).or_else(|| apart(world, alike)),
                count => Some(Broken::Unanswered { count }),
            };
        }
        self.over = self.broken.is_none() || world.now() >= self.terms.deadline;
        self.looks_at = (world.now() + PATIENCE).min(self.terms.deadline);
    }

    /// Counts what a fault meets.
    fn observe<P: Protocol>(&mut self, world: &World<P>, fault: &Fault) {
        let mut count = |what: String| *self.seen.entry(what).or_default() += 1;
        let Some(does) = done_to_a_node(fault) else { return count(label(fault).replace('_', " ")) };
        let node = world.node(fault.nodes()[0]);
        let Some(state) = node.state() else { return count(format!("node {does} that was down")) };
        let facts = state.status(node.disk());
        let fact = |name: &str| facts.iter().find(|it| it.0 == name).map(|it| &it.1);
        // A node written in Python names its class, because `label` would fail if its attributes are not data.
        let role = match (fact("role"), fact("__class__")) {
            (Some(Value::Text(role)), _) | (_, Some(Value::Text(role))) => role.replace('_', " "),
            _ => label(state).replace('_', " "),
        };
        count(format!("{role} {does}"));
        if !node.is_durable() {
            count(format!("{role} {does} before its disk had synced"));
        }
        for Amid { words, role: wanted, fact: more, above } in &self.terms.amid {
            let than = if above.is_empty() { Some(&Value::Int(0)) } else { fact(above) };
            if (wanted.is_empty() || *wanted == role) && more_than(fact(more), than) {
                count(format!("{role} {does} {words}"));
            }
        }
    }
}

/// What is said of a node that a fault hits; `None`: it hits links.
fn done_to_a_node(fault: &Fault) -> Option<&'static str> {
    Some(match fault {
        Fault::Crash { lose_unsynced: false, .. } => "killed",
        Fault::Crash { .. } => "crashed",
        Fault::Wipe { .. } => "wiped",
        Fault::Pause { .. } => "paused",
        Fault::Isolate { .. } => "isolated",
        Fault::Slow { .. } => "slowed down",
        _ => return None,
    })
}

fn more_than(one: Option<&Value>, other: Option<&Value>) -> bool {
    matches!((one, other), (Some(Value::Int(one)), Some(Value::Int(other))) if one > other)
}

/// What the live nodes that know of all facts know of them, by name.
fn known<P: Protocol>(world: &World<P>, facts: &[String]) -> Vec<(String, Vec<Value>)> {
    let known = |node: &Node<P>| {
        let status = node.state()?.status(node.disk());
        let fact = |name: &String| status.iter().find(|it| it.0 == name).map(|it| it.1.clone());
        Some((node.name().to_owned(), facts.iter().map(fact).collect::<Option<_>>()?))
    };
    world.nodes().iter().filter_map(known).collect()
}

/// The first fact that nodes do not agree on.
fn apart<P: Protocol>(world: &World<P>, facts: &[String]) -> Option<Broken> {
    let known = known(world, facts);
    let place = (0..facts.len()).find(|&it| known.windows(2).any(|pair| pair[0].1[it] != pair[1].1[it]))?;
    let values = known.into_iter().map(|(name, mut values)| (name, values.swap_remove(place))).collect();
    Some(Broken::Apart { fact: facts[place].clone(), values })
}

fn busy<P: Protocol>(world: &World<P>, fact: &String) -> Option<Broken> {
    let known = known(world, std::slice::from_ref(fact)).into_iter();
    let values = known.map(|(name, mut values)| (name, values.remove(0)));
    let values: Vec<(String, Value)> = values.filter(|(_, value)| *value != Value::Int(0)).collect();
    (!values.is_empty()).then(|| Broken::Busy { fact: fact.clone(), values })
}
