//! HAProxy 2.6: it picks a server and then queues, and retries the same server unless it redispatches.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::super::super::chooser::Rating;
use super::super::{CONNECTION, Policy, Servers};
use super::selection::least_loaded;
use super::{Balancer, Cause, Context, Failure, Program, SECOND, Stage, Unassigned};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    queue_timeout: Option<Time>,
    /// With `option redispatch`: a hashed try leaves its server at each retry whose number is a multiple of this.
    redispatch_every: Option<u32>,
    /// Whether `balance uri` stops at the query, as it does without `whole`.
    #[serde(default)]
    hashes_path: bool,
}

/// Returns the sdbm hash, which is the default function of `hash-type`.
fn sdbm(key: &str) -> u32 {
    key.bytes().fold(0, |hash, byte| hash.wrapping_mul(65_599).wrapping_add(byte.into()))
}

/// Removes the server that has failed a try last, unless it is the only one.
fn avoiding_last(mut servers: Servers, failed_at: &[u32]) -> Servers {
    if servers.len() > 1 {
        servers.retain(|server| failed_at.last() != Some(&*server));
    }
    servers
}

impl Settings {
    /// Returns `true` if a hashed try can leave a server that is still available, within this many retries.
    pub(super) fn redispatches_within(self, retries: u32) -> bool {
        self.redispatch_every.is_some_and(|every| every <= retries)
    }
}

impl Balancer {
    pub(super) fn route_as_haproxy(&mut self, cx: &mut Context<'_>, settings: Settings, request: Unassigned) {
        if self.available == 0 {
            return request.fail(cx, None, Failure::NoServer);
        }
        match self.balance(cx, &request) {
            Some(server) if self.has_room(server) => self.connect(cx, server, request),
            server => _ = self.hold(cx, request, server, Stage::Queued, settings.queue_timeout),
        }
    }

    /// Returns the server of a try, or `None` for the common queue. Only hashing returns a full server.
    fn balance(&mut self, cx: &mut Context<'_>, request: &Unassigned) -> Option<u32> {
        let failed_at = request.failed_at();
        let with_room = avoiding_last(self.available_where(&|server| self.has_room(server)), failed_at);
        match (&self.config.policy, request.key.as_deref()) {
            (Policy::Hash { .. }, Some(key)) => self.hash_as_haproxy(key, failed_at),
            (&Policy::Choices(draws), _) => {
                // The draws are independent, and include full servers.
                let servers = avoiding_last(self.available_where(&|_| true), failed_at);
                let drawn: Servers = (0..draws).filter_map(|_| self.draw(cx, &servers)).collect();
                least_loaded(&drawn, &|server| self.usage(server))
                    .pop()
                    .filter(|server| self.has_room(*server))
            }
            (Policy::LeastConnections, _) => {
                // Idle servers tie. The others count with the new connection, which favours large weights.
                let tied = least_loaded(&with_room, &|server| {
                    let usage = self.usage(server);
                    Rating { load: usage.load + usage.load.min(1), ..usage }
                });
                tied.into_iter().min_by_key(|server| self.backends[*server as usize].upstream.changed)
            }
            _ => self.next_in_turn(&with_room),
        }
    }

    /// Returns the server of a key, for a try that these servers have failed.
    pub(super) fn hash_as_haproxy(&mut self, key: &str, failed_at: &[u32]) -> Option<u32> {
        let hashes_path = matches!(self.program(), Some(Program::Haproxy(settings)) if settings.hashes_path);
        let key = key.split_once('?').filter(|_| hashes_path).map_or(key, |(path, _)| path);
        let available = self.available_where(&|_| true);
        if self.is_consistent() {
            return self.on_ring(key, &avoiding_last(available, failed_at));
        }
        self.by_remainder(sdbm(key).into(), &available)
    }

    fn first_queued(&self, server: Option<u32>) -> Option<u64> {
        self.proxy.queued.range((server, 0)..=(server, u64::MAX)).next().map(|(_, id)| *id)
    }

    /// Fills a server with the oldest tries of its own queue and, if it is available, of the common one.
    pub(super) fn dequeue(&mut self, cx: &mut Context<'_>, server: u32) {
        while self.has_room(server) {
            let common = self.first_queued(None).filter(|_| self.backends[server as usize].is_available());
            let oldest = self.first_queued(Some(server)).into_iter().chain(common).min();
            let Some(id) = oldest else { return };
            let Some(pending) = self.take_pending(cx, id) else { return };
            self.connect(&mut cx.serving([(CONNECTION, id)], "queue"), server, pending.request);
        }
    }

    /// Moves queued tries after a server has come or gone. They leave a server only with `option redispatch`.
    pub(in super::super) fn redistribute(&mut self, cx: &mut Context<'_>) {
        let Some(Program::Haproxy(settings)) = self.program() else { return };
        for server in 0..self.backends.len() as u32 {
            while settings.redispatch_every.is_some()
                && !self.backends[server as usize].is_available()
                && let Some(id) = self.first_queued(Some(server))
                && let Some(pending) = self.take_pending(cx, id)
            {
                self.route(&mut cx.serving([(CONNECTION, id)], "queue"), pending.request);
            }
            self.dequeue(cx, server);
        }
    }

    /// Retries a failed try. Returns it if the settings allow no retry.
    pub(super) fn retry_as_haproxy(
        &mut self,
        cx: &mut Context<'_>,
        settings: Settings,
        server: u32,
        request: Unassigned,
        cause: Cause,
    ) -> Option<Unassigned> {
        let retry = request.failed_at().len() as u32;
        let listed = if let Cause::Server(failure) = cause { failure } else { Failure::Refused };
        if !self.retries_on(listed) || self.config.redispatch.as_ref().is_none_or(|rule| retry > rule.retries)
        {
            self.close(cx, server);
            return Some(request);
        }
        let has_choice = self.available > 1;
        let is_bound = !has_choice || matches!(self.config.policy, Policy::Hash { .. });
        let moves = settings.redispatch_every.is_some_and(|every| {
            !is_bound || retry.is_multiple_of(every) || !self.backends[server as usize].is_available()
        });
        if moves {
            self.close(cx, server);
        }
        if cause == Cause::Server(Failure::Refused) && !(moves && has_choice) {
            let timeout = self.config.proxy.and_then(|proxy| proxy.connect_timeout);
            let wait = timeout.map_or(SECOND, |timeout| timeout.min(SECOND));
            self.hold(cx, request, (!moves).then_some(server), Stage::TurnAround, Some(wait));
        } else if moves {
            self.route(cx, request);
        } else {
            self.connect(cx, server, request);
        }
        None
    }
}
