//! Up to version 0.8.0, an RPC node kept some settings beside its configuration.
use std::sync::Arc;

use distlab_data::Deserialize;
use distlab_sim::{RandomDuration, SortedMap};

use crate::rpc::{Caller, Config, Node, ServerState, Service};
use crate::tcp;

/// A node as any version has stored it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SavedNode {
    config: Arc<Config>,
    service: Option<Service>,
    caller: Caller,
    options: Options,
    desk: ServerState,
    host: tcp::Host,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    more_hedges: u32,
    retry_on: Vec<Arc<str>>,
    compute: SortedMap<Arc<str>, RandomDuration>,
}

impl From<SavedNode> for Node {
    fn from(SavedNode { mut config, service, caller, options, desk, host }: SavedNode) -> Self {
        if options != Options::default() {
            let Options { more_hedges, retry_on, compute: random_compute } = options;
            config =
                Arc::new(Config { more_hedges, retry_on, random_compute, ..Arc::unwrap_or_clone(config) });
        }
        let mut node = Self::new(config, service);
        (node.caller, node.desk, node.host) = (caller, desk, host);
        node
    }
}
