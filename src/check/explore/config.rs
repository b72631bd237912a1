//! The fixed configuration of a search, and the verdict on its properties.
use super::ancestry::Path;
use super::model::{Claim, Model, Property};
use super::options::{Options, Strategy};
use super::report::{Counterexample, Outcome};

/// The model and the effective options of a search.
pub(super) struct Config<'a, M> {
    pub(super) model: &'a M,
    /// The requested options, with reductions disabled where they would be unsound or useless.
    pub(super) options: Options,
    /// Indices of the liveness (`eventually`) properties.
    pub(super) eventually: Vec<usize>,
}

impl<'a, M: Model> Config<'a, M> {
    pub(super) fn new(model: &'a M, mut options: Options) -> Self {
        let is_eventual = |(_, property): &(usize, &Property)| property.claim == Claim::Eventually;
        let eventually: Vec<usize> =
            model.properties().iter().enumerate().filter(is_eventual).map(|(number, _)| number).collect();
        let tracks_visited = !matches!(options.strategy, Strategy::Walks { .. });
        // Neither symmetry reduction nor partial-order reduction preserves liveness properties.
        options.symmetry &= eventually.is_empty() && tracks_visited;
        options.reduction &= eventually.is_empty() && !options.graph && tracks_visited;
        Self { model, options, eventually }
    }

    /// Returns `true` if the search must store the state graph.
    pub(super) fn stores_graph(&self) -> bool {
        self.options.graph || !self.eventually.is_empty()
    }

    /// Returns the size in bytes of a state in the frontier.
    #[inline]
    pub(super) fn footprint(&self, state: &M::State) -> u64 {
        (size_of::<M::State>() + self.model.heap_bytes(state)) as u64
    }
}

/// The outcomes of the properties so far.
pub(super) struct Verdict<M: Model> {
    properties: Vec<Property>,
    outcomes: Vec<Option<Outcome>>,
    /// The state properties (`always`, `sometimes`) that are still undecided.
    pub(super) open: Vec<(usize, Claim)>,
    /// `true` while the search is still looking for a deadlock.
    pub(super) deadlock: bool,
    all: bool,
    pub(super) counterexamples: Vec<Counterexample<M>>,
}

impl<M: Model> Verdict<M> {
    pub(super) fn new(config: &Config<M>) -> Self {
        let properties = config.model.properties().to_vec();
        let single = |(_, claim): &(usize, Claim)| *claim != Claim::Eventually;
        Self {
            outcomes: vec![None; properties.len()],
            open: properties.iter().map(|property| property.claim).enumerate().filter(single).collect(),
            properties,
            deadlock: config.options.deadlock,
            all: config.options.all_counterexamples,
            counterexamples: Vec::new(),
        }
    }

    pub(super) fn is_open(&self, property: usize) -> bool {
        self.outcomes[property].is_none()
    }

    fn decide(&mut self, property: usize, outcome: Outcome) {
        assert!(self.is_open(property), "a property is decided once");
        self.outcomes[property] = Some(outcome);
        self.open.retain(|(it, _)| *it != property);
    }

    /// Records that a state satisfies a `sometimes` property.
    pub(super) fn seen(&mut self, property: usize) {
        self.decide(property, Outcome::Seen);
    }

    /// Records a counterexample.
    pub(super) fn refuted(&mut self, counterexample: Counterexample<M>) {
        match counterexample.property {
            Some(property) => self.decide(property, Outcome::Fails(Some(self.counterexamples.len()))),
            None => self.deadlock = false,
        }
        self.counterexamples.push(counterexample);
    }

    /// Returns `true` if the search has found all the counterexamples that the options ask for.
    pub(super) fn is_done(&self) -> bool {
        let decided = !self.deadlock && self.outcomes.iter().all(Option::is_some);
        !self.counterexamples.is_empty() && (decided || !self.all)
    }

    /// Returns the final outcome of each property. `complete` says whether every state was visited.
    pub(super) fn outcomes(&mut self, complete: bool) -> Vec<(Property, Outcome)> {
        let otherwise = |property: &Property| match property.claim {
            _ if !complete => Outcome::Unknown,
            Claim::Sometimes => Outcome::Fails(None),
            Claim::Always | Claim::Eventually => Outcome::Holds,
        };
        let outcomes = std::mem::take(&mut self.outcomes).into_iter();
        std::mem::take(&mut self.properties)
            .into_iter()
            .zip(outcomes)
            .map(|(property, outcome)| {
                let outcome = outcome.unwrap_or_else(|| otherwise(&property));
                (property, outcome)
            })
            .collect()
    }
}

/// Builds a counterexample from a path that ends in a violation or a deadlock.
pub(super) fn counterexample<M: Model>(property: Option<usize>, path: Path<M>) -> Counterexample<M> {
    Counterexample { property, states: path.states, actions: path.actions, lasso: None, closing: None }
}
