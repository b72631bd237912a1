//! Builds the report from the result of a search, and checks the liveness properties.
use super::config::{Config, Verdict};
use super::fair;
use super::model::Model;
use super::report::{Counterexample, Level, Report, Stopped};
use super::stored::StoredGraph;
use super::tally::Tally;
use super::visited::Key;

/// The statistics that a search returns.
pub(super) struct SearchResult {
    pub(super) distinct: u64,
    pub(super) tally: Tally,
    pub(super) depth: u32,
    pub(super) levels: Vec<Level>,
    pub(super) stopped: Option<Stopped>,
    pub(super) memory_bytes: u64,
}

impl SearchResult {
    pub(super) fn report<M: Model, K: Key>(
        self,
        config: &Config<M>,
        mut verdict: Verdict<M>,
        stored: Option<StoredGraph<M, K>>,
    ) -> Report<M> {
        let over = matches!(self.stopped, Some(Stopped::Counterexample | Stopped::Cancelled));
        let graph = stored.and_then(|stored| {
            let transitions = stored.transitions();
            if !over {
                check_liveness(config, &stored, &transitions, &mut verdict);
            }
            config.options.graph.then(|| stored.graph(config, &transitions))
        });
        let bits = if config.options.wide { u128::BITS } else { u64::BITS };
        Report {
            distinct: self.distinct,
            generated: self.tally.generated,
            depth: self.depth,
            levels: self.levels,
            terminal: self.tally.terminal,
            coverage: self.tally.coverage(config.model),
            stopped: self.stopped,
            properties: verdict.outcomes(self.stopped.is_none()),
            counterexamples: verdict.counterexamples,
            collision: collision(self.distinct, bits),
            memory_bytes: self.memory_bytes,
            symmetry: config.options.symmetry,
            reduction: config.options.reduction,
            graph,
        }
    }
}

/// Returns the approximate probability that two of `states` hashes of `bits` bits collide, by the birthday
/// bound: `states^2 / 2^(bits+1)`.
fn collision(states: u64, bits: u32) -> f64 {
    let pairs = states as f64 * states.saturating_sub(1) as f64 / 2.0;
    (pairs * 0.5f64.powi(bits as i32)).min(1.0)
}

/// Searches for fair behaviors that never satisfy an `eventually` property, and records them as
/// counterexamples.
fn check_liveness<M: Model, K: Key>(
    config: &Config<M>,
    stored: &StoredGraph<M, K>,
    transitions: &fair::Transitions,
    verdict: &mut Verdict<M>,
) {
    let count = config.eventually.len();
    for (which, &property) in config.eventually.iter().enumerate() {
        let Some(lasso) = transitions.lasso(&stored.held(which, count)) else { continue };
        let state = |number: u32| stored.states[number as usize].clone();
        let mut states = vec![state(lasso.start)];
        let (mut actions, mut listed) = (Vec::new(), Vec::new());
        let mut from = lasso.start;
        for edge in lasso.path.iter().chain(&lasso.cycle) {
            let found = super::ancestry::list_actions(
                config.model,
                &stored.states[from as usize],
                false,
                &mut listed,
            );
            // If the model is not deterministic and the action no longer exists, truncate the path.
            let (Ok(_), Some(action)) = (found, listed.get(edge.ordinal as usize)) else { break };
            actions.push(action.clone());
            states.push(state(edge.to));
            from = edge.to;
        }
        let closing = if lasso.cycle.is_empty() { None } else { actions.pop() };
        if closing.is_some() {
            states.pop();
        }
        let begin = lasso.path.len().min(states.len() - 1);
        verdict.refuted(Counterexample {
            property: Some(property),
            states,
            actions,
            lasso: Some(begin),
            closing,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collision_probability_follows_the_birthday_bound() {
        assert!((collision(1 << 32, 64) - 0.5).abs() < 1e-9);
        assert_eq!((collision(0, 64), collision(1, 64)), (0.0, 0.0));
        assert!((collision(10_000_000, 64) - 2.7e-6).abs() < 1e-7);
        assert!(collision(10_000_000, 128) < 1e-24);
    }
}
