//! The retransmission timeout of a client with a backlog.
use distlab_sim::Span;

/// Up to this many outstanding requests are each retransmitted at the configured interval. With more, the
/// interval grows so that the total retransmission rate does not.
const FULL_RATE: usize = 8;

/// Returns the time from one retransmission to the next, for a client with `open` outstanding requests.
///
/// After an outage, retransmissions at a fixed interval can saturate a server, which then never works off the backlog.
///
/// ```
/// use distlab_components::retransmission::interval;
/// use distlab_sim::Span;
/// assert_eq!([1, 8, 80].map(|open| interval(Span::exactly(5), open).max), [5, 5, 50]);
/// ```
pub fn interval(configured: Span, open: usize) -> Span {
    let factor = open.div_ceil(FULL_RATE).max(1) as u64;
    Span { min: configured.min.saturating_mul(factor), max: configured.max.saturating_mul(factor) }
}
