//! The path of a try through a balancer that models HAProxy or nginx. `test_measured_presets.py` holds it to both.
//!
//! ```text
//!   route --> queued --> connecting --> forwarded --> response
//!     ^                    |   ^           |
//!     '---- another server-+---'-the same--'
//! ```
//! Each try is a new request, which knows nothing of its client's earlier tries. It is *pending* until its server has
//! accepted a connection, so a try that could not connect has certainly not been executed.
mod haproxy;
mod nginx;
mod selection;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, OpId, SortedMap, SortedSet, Span, Time, Value, syn_timeout};

use super::super::stages::Stage as Logged;
use super::{
    Balancer, CONNECTION, Connection, Context, Failure, Msg, Outstanding, Timer, TryId, Unassigned, record,
    respond,
};

const SECOND: Time = 1_000_000_000;

/// The settings of a proxy. Its retries and the timeout of its forwards are in `BalancerConfig::redispatch`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProxyConfig {
    program: Program,
    /// The most connections to one server; `None` for no limit.
    connections: Option<u32>,
    connect_timeout: Option<Time>,
    /// Whether the policy `Hash` uses the ring, and not a remainder.
    is_consistent: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Program {
    Haproxy(haproxy::Settings),
    Nginx(nginx::Settings),
}

/// The state of a proxy.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Proxy {
    /// The tries that have not been forwarded, by ids from the sequence of the forwards.
    pending: SortedMap<u64, Pending>,
    /// The server and the id of each queued try. Those of the common queue have no server.
    queued: SortedSet<(Option<u32>, u64)>,
    /// Number of connections opened and closed.
    changes: u64,
    /// The fraction of a second that nginx's clock is ahead of the monotonic one.
    clock_offset: Time,
}

/// A proxy's knowledge of one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Upstream {
    /// Number of pending tries that hold one of its connections.
    reserved: u32,
    /// The value of [`Proxy::changes`] when it last gained or lost a connection.
    changed: u64,
    /// Its credit in the smooth weighted order.
    credit: i64,
    failures: nginx::Failures,
    /// Whether its first health check since HAProxy's start has no result yet.
    #[serde(default)]
    pub is_unchecked: bool,
    /// While a health check is connecting: the time that its handshake has taken when its timer fires.
    #[serde(default)]
    pub check_handshake: Option<Time>,
}

/// A try that has not been forwarded. The timer `Again` with its id ends its stage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Pending {
    request: Unassigned,
    /// The server for which it is queued, or else whose connection it holds.
    server: Option<u32>,
    stage: Stage,
    /// Whether its timer is the client's deadline, at which the proxy abandons it.
    ends_with_client: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    Queued,
    /// The handshake has begun. When the timer fires, it has taken this long.
    Connecting(Time),
    /// HAProxy waits after a refusal.
    TurnAround,
}

/// The way in which a server has failed a try.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    ConnectTimeout,
    /// A refusal, a reset, a timeout or an error response.
    Server(Failure),
}

impl Proxy {
    /// Returns the tries that are pending.
    pub fn tries(&self) -> impl Iterator<Item = TryId> {
        self.pending.values().map(|pending| pending.request.id)
    }

    /// Returns the request of the pending try with this id.
    pub fn request_of(&self, id: u64) -> Option<OpId> {
        self.pending.get(&id).map(|pending| pending.request.id.op)
    }

    /// Returns the number of queued tries.
    pub fn waiting(&self) -> usize {
        self.queued.len()
    }

    /// Returns the number of the other pending tries.
    pub fn connecting(&self) -> usize {
        self.pending.len() - self.queued.len()
    }
}

impl Balancer {
    fn program(&self) -> Option<Program> {
        self.config.proxy.map(|proxy| proxy.program)
    }

    /// Returns `true` if the settings list this failure among those that are retried.
    fn retries_on(&self, failure: Failure) -> bool {
        self.config.redispatch.as_ref().is_some_and(|rule| rule.on.contains(&failure))
    }

    /// Chooses a server for a try, and connects to it. The try may also be queued, or fail.
    pub(super) fn route(&mut self, cx: &mut Context<'_>, request: Unassigned) {
        match self.program() {
            Some(Program::Haproxy(settings)) => self.route_as_haproxy(cx, settings, request),
            Some(Program::Nginx(settings)) => self.route_as_nginx(cx, settings, request),
            None => self.dispatch(cx, request),
        }
    }

    /// Returns the server to which a proxy hashes a key, for a try that these servers have failed.
    pub(super) fn hash_as_proxy(&mut self, key: &str, failed_at: &[u32]) -> Option<u32> {
        match self.program()? {
            Program::Haproxy(_) => self.hash_as_haproxy(key, failed_at),
            Program::Nginx(_) => self.hash_as_nginx(key, failed_at),
        }
    }

    /// Returns `true` if this is a proxy that suspends a server for its failures.
    pub(super) fn suspends_as_proxy(&self) -> bool {
        matches!(self.program(), Some(Program::Nginx(settings)) if self.suspends(settings))
    }

    /// Returns the number of times that a hashed request may be routed again, after it has met a server that
    /// is down. A proxy routes a client's retry like its first try.
    pub(super) fn reroutes(&self, client_retries: u32) -> u32 {
        let retries = self.config.redispatch.as_ref().map_or(0, |rule| rule.retries);
        match self.program() {
            Some(Program::Haproxy(settings)) if !settings.redispatches_within(retries) => 0,
            Some(_) => retries,
            None => retries.saturating_add(client_retries),
        }
    }

    /// Makes a try pending, for at most `wait`. Returns its id.
    fn hold(
        &mut self,
        cx: &mut Context<'_>,
        request: Unassigned,
        server: Option<u32>,
        stage: Stage,
        wait: Option<Time>,
    ) -> u64 {
        let id = self.forwards;
        self.forwards += 1;
        if stage == Stage::Queued {
            self.log(cx, Logged::Queued, request.id);
            self.proxy.queued.insert((server, id));
            cx.report_queue(self.proxy.waiting() as u32, 0, 0);
        } else if let Some(server) = server {
            self.backends[server as usize].upstream.reserved += 1;
        }
        cx.park((CONNECTION, id));
        self.proxy.pending.insert(id, Pending { request, server, stage, ends_with_client: false });
        self.arm_pending(cx, id, wait);
        id
    }

    /// Arms the timer of a pending try for `wait`, or for the time at which it is abandoned if that is earlier.
    fn arm_pending(&mut self, cx: &mut Context<'_>, id: u64, wait: Option<Time>) {
        let Some(pending) = self.proxy.pending.get_mut(&id) else { return };
        let deadline = pending.request.deadline.filter(|_| self.config.aborts_on_close());
        let rest = deadline.map(|at| Time::try_from(at.saturating_sub(cx.now())).unwrap_or(0));
        let abort = rest.filter(|rest| wait.is_none_or(|wait| *rest <= wait));
        pending.ends_with_client = abort.is_some();
        if let Some(time) = abort.or(wait) {
            cx.arm(Timer::Again(OpId(id)), Span::exactly(time));
        }
    }

    /// Undoes [`hold`](Self::hold).
    fn take_pending(&mut self, cx: &mut Context<'_>, id: u64) -> Option<Pending> {
        let pending = self.proxy.pending.remove(&id)?;
        cx.disarm(Timer::Again(OpId(id)));
        if pending.stage == Stage::Queued {
            self.proxy.queued.remove(&(pending.server, id));
            cx.report_queue(self.proxy.waiting() as u32, 0, 0);
        } else if let Some(server) = pending.server {
            self.backends[server as usize].upstream.reserved -= 1;
        }
        Some(pending)
    }

    fn connect(&mut self, cx: &mut Context<'_>, server: u32, request: Unassigned) {
        self.mark_changed(server);
        let id = self.hold(cx, request, Some(server), Stage::Connecting(0), None);
        self.transmit_connect(cx, id);
    }

    /// Sends or retransmits the request for a connection. Returns `false` unless the try is still connecting.
    fn transmit_connect(&mut self, cx: &mut Context<'_>, id: u64) -> bool {
        let timeout = self.config.proxy.and_then(|proxy| proxy.connect_timeout);
        let Some(pending) = self.proxy.pending.get_mut(&id) else { return false };
        let (Some(server), Stage::Connecting(elapsed)) = (pending.server, pending.stage) else {
            return false;
        };
        let is_abandoned = elapsed > 0 && pending.ends_with_client;
        let Some(wait) = syn_timeout(elapsed, timeout.unwrap_or(Time::MAX)).filter(|_| !is_abandoned) else {
            return false;
        };
        pending.stage = Stage::Connecting(elapsed + wait);
        let of = pending.request.id;
        if elapsed > 0 {
            self.log(cx, Logged::Failed, of);
        }
        self.log_forward(cx, Logged::Connecting, of, server, id);
        let connect = Msg::Connect(Connection { id, op: of.op, incarnation: cx.boots() });
        cx.send_at_once(self.backends[server as usize].member.node, connect);
        self.arm_pending(cx, id, Some(wait));
        true
    }

    pub(super) fn on_connected(&mut self, cx: &mut Context<'_>, server: u32, id: u64) {
        if let Some(pending) = self.take_pending(cx, id) {
            self.forward(cx, server, &pending.request);
        }
    }

    pub(super) fn on_pending_timer(&mut self, cx: &mut Context<'_>, id: u64) {
        let Some(pending) = self.proxy.pending.get(&id) else { return };
        let reason = if pending.stage == Stage::Queued { "queue" } else { "retry" };
        let cx = &mut cx.serving([(CONNECTION, id)], reason);
        if self.transmit_connect(cx, id) {
            return;
        }
        let Some(Pending { request, server, stage, ends_with_client }) = self.take_pending(cx, id) else {
            return;
        };
        match (stage, server) {
            (Stage::Queued, _) => {
                record(cx, |stats| stats.dropped += 1);
                request.fail(cx, None, Failure::Expired);
            }
            _ if ends_with_client => {
                server.into_iter().for_each(|server| self.close(cx, server));
                request.fail(cx, None, Failure::Expired);
            }
            (Stage::Connecting(_), Some(server)) => {
                self.retry_or_fail(cx, server, request, Cause::ConnectTimeout, Failure::NoServer);
            }
            (Stage::TurnAround, Some(server)) => self.connect(cx, server, request),
            (_, None) => self.route(cx, request),
        }
    }

    /// Fails a forward that TCP has given up. The proxy's own operating system reports that.
    #[cold]
    pub(super) fn on_broken_connection(&mut self, cx: &mut Context<'_>, from: NodeId, msg: &Msg) {
        if let Msg::Finished { incarnation, id, failure, .. } = *msg
            && (from, incarnation) == (cx.id, cx.boots())
            && let Some(server) = self.server_of_forward(id)
        {
            let cx = &mut cx.serving([(CONNECTION, id)], "retry");
            self.finish_as_proxy(cx, server, id, failure, Value::Null);
        }
    }

    fn server_of_forward(&self, id: u64) -> Option<u32> {
        self.backends
            .iter()
            .position(|backend| backend.forwards.contains_key(&id))
            .map(|server| server as u32)
    }

    /// Returns `true` if HAProxy has given up this request or check. It then resets the connection, whereas nginx
    /// closes it, and leaves its data to the operating system.
    pub(in super::super) fn has_aborted(&self, msg: &Msg) -> bool {
        matches!(self.program(), Some(Program::Haproxy(_)))
            && match msg {
                Msg::Forward(forward) => self.server_of_forward(forward.id).is_none(),
                Msg::Probe(round) => !self.backends.iter().any(|backend| backend.awaits_probe(*round)),
                _ => false,
            }
    }

    /// Handles the result of a forward, or the refusal of a connection.
    pub(super) fn finish_as_proxy(
        &mut self,
        cx: &mut Context<'_>,
        server: u32,
        id: u64,
        failure: Option<Failure>,
        body: Value,
    ) {
        if let Some(Pending { request, .. }) = self.take_pending(cx, id) {
            return self.retry_or_fail(
                cx,
                server,
                request,
                Cause::Server(Failure::Refused),
                Failure::Refused,
            );
        }
        let Some(Outstanding { original: Some(mut request), is_cancelled, .. }) = self.release(server, id)
        else {
            return;
        };
        cx.disarm(Timer::Expire(id, server));
        self.log_forward(cx, Logged::Finished, request.id, server, id);
        let node = self.backends[server as usize].member.node;
        match failure {
            Some(failure) if is_cancelled || failure == Failure::Rejected => {
                self.close(cx, server);
                request.fail(cx, Some(node), failure);
            }
            Some(failure) => {
                // A server whose own call has an unknown outcome sends an error response, and resets nothing.
                let seen = if failure == Failure::UnknownOutcome { Failure::Error } else { failure };
                request.arrived = cx.instant().time();
                self.retry_or_fail(cx, server, *request, Cause::Server(seen), failure);
            }
            None => {
                self.close(cx, server);
                respond(cx, request.id, Some(node), None, body);
            }
        }
    }

    /// Lets the program retry a try that a server has failed. If it does not, the client gets `failure`.
    fn retry_or_fail(
        &mut self,
        cx: &mut Context<'_>,
        server: u32,
        mut request: Unassigned,
        cause: Cause,
        failure: Failure,
    ) {
        request.add_failure(server, failure);
        self.log(cx, Logged::Failed, request.id);
        let op = request.id.op;
        let failed = match self.program() {
            Some(Program::Haproxy(settings)) => self.retry_as_haproxy(cx, settings, server, request, cause),
            Some(Program::Nginx(settings)) => self.retry_as_nginx(cx, settings, server, request, cause),
            None => Some(request),
        };
        match failed {
            Some(request) => request.fail(cx, Some(self.backends[server as usize].member.node), failure),
            None => cx.remark("retry", op.0),
        }
    }

    /// Handles the end of a connection that does not count against its server.
    fn close(&mut self, cx: &mut Context<'_>, server: u32) {
        if let Some(Program::Nginx(settings)) = self.program() {
            return self.count_success(cx, settings, server);
        }
        self.mark_changed(server);
        self.dequeue(cx, server);
    }

    fn mark_changed(&mut self, server: u32) {
        self.proxy.changes += 1;
        self.backends[server as usize].upstream.changed = self.proxy.changes;
    }
}
