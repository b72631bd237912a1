//! Up to version 0.8.0, a TCP host kept the initial values of its connections beside its configuration.
use std::sync::Arc;

use distlab_data::Deserialize;
use distlab_sim::{SortedMap, Time};

use crate::tcp::{Config, Connection, Host, ListenMode, Socket};

/// A host as any version has stored it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct SavedHost {
    config: Arc<Config>,
    listens: ListenMode,
    connections: SortedMap<Socket, Connection>,
    count: u32,
    accepted: Option<Socket>,
    options: Options,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    ssthresh: Option<u32>,
    receive_window: Option<u32>,
    estimate: Option<(Time, Time)>,
    granularity: Option<Time>,
}

impl From<SavedHost> for Host {
    fn from(SavedHost { mut config, listens, connections, count, accepted, options }: SavedHost) -> Self {
        if options != Options::default() {
            let Options { ssthresh, receive_window, estimate, granularity } = options;
            config = Arc::new(Config { ssthresh, receive_window, estimate, granularity, ..*config });
        }
        Self { config, listens, connections, count, accepted }
    }
}
