//! The errors that abort the search of a world.
use thiserror::Error;

/// An error that aborts the search of a world.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Failure<E> {
    /// A handler read its clock, which [`Clocks::Refused`](super::Clocks::Refused) forbids.
    #[error(
        "node {node} reads its clock in {handler}, but model checking does not model time: use a frozen clock \
         (clock: frozen), or do not read the clock"
    )]
    Clock {
        /// The name of the node.
        node: String,
        /// The handler and the kind of its input.
        handler: String,
    },
    /// A handler's random choices have too many combinations.
    #[error("node {node} makes choices in {handler} with more than {limit} possible outcomes")]
    Choices {
        /// The name of the node.
        node: String,
        /// The handler and the kind of its input.
        handler: String,
        /// Maximum number of combinations.
        limit: usize,
    },
    /// One handler call exceeded the world's limit on effects (sends, writes, timers and so on).
    #[error("node {node}: effects of {handler} exceed the limit of {limit}")]
    Effects {
        /// The name of the node.
        node: String,
        /// The handler and the kind of its input.
        handler: String,
        /// Maximum number of effects per handler.
        limit: u64,
    },
    /// A handler subscribed to crash notices, but its protocol does not declare this, so incarnations are not
    /// tracked.
    #[error(
        "node {node} watches another node in {handler}, but its protocol does not declare this (implement \
         Protocol::watches; in Python, define on_down)"
    )]
    Watches {
        /// The name of the node.
        node: String,
        /// The handler and the kind of its input.
        handler: String,
    },
    /// A node has more armed timers than the model can order.
    #[error("node {node} has more than {limit} timers armed at once after {handler}")]
    Timers {
        /// The name of the node.
        node: String,
        /// The handler that armed them, and the kind of its input.
        handler: String,
        /// Maximum number of armed timers per node.
        limit: usize,
    },
    /// A node has too many messages in flight to try every subset that its crash could lose.
    #[error(
        "node {node} has {count} messages in flight, but a crash can try the subsets of at most {limit}: turn \
         partial_sends off"
    )]
    Subsets {
        /// The name of the node.
        node: String,
        /// Number of its messages in flight.
        count: usize,
        /// Maximum number of messages.
        limit: usize,
    },
    /// Symmetry reduction was used with an invariant monitor that holds state, which cannot be permuted.
    #[error(
        "symmetry reduction cannot be used with invariants that keep state from earlier steps: explore without \
         symmetry, or select other invariants"
    )]
    Remembers,
    /// An error of the user's [`Checker`](super::Checker): a property could not be evaluated, or a handler in
    /// user code failed.
    #[error("{0}")]
    Judge(E),
}
