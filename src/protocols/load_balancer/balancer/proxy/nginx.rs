//! nginx 1.22: it has no queue, tries each server at most once, and suspends those that fail within a window.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::joining::split_request;
use distlab_sim::{Reading, Span, Time};

use super::super::{Details, Policy, Servers};
use super::selection::least_loaded;
use super::{Balancer, Cause, Context, Failure, Program, SECOND, Timer, Unassigned};

/// The number of times within a second at which the proxy may start.
const PHASES: u32 = 8;

/// The number of servers that the hashes of a try may skip. After one more, it goes round robin.
const MAX_SKIPS: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    /// The number of failures that suspends a server; 0 for never.
    max_fails: u32,
    fail_timeout: Time,
    /// The most servers of a try; `None` for all.
    tries: Option<u32>,
    /// Whether a POST is retried after it was sent.
    non_idempotent: bool,
    /// Whether `hash` takes `$uri`, and not the whole `$request_uri`.
    #[serde(default)]
    hashes_path: bool,
}

/// The recent failures of a server.
///
/// Each failure starts a window of `fail_timeout`, and so does the first try after a window has ended. Only a success
/// in a window of the second kind clears the count. The server is suspended during a window if the count is too high.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Failures {
    count: u32,
    /// Whether a window is open. The timer `Readmit` ends it.
    in_window: bool,
    /// Whether a success clears the count.
    is_on_trial: bool,
    /// The weight that failures have cost the server in round robin.
    penalty: u32,
}

impl Failures {
    /// Returns the server's reduced weight, of which each turn restores one unit.
    pub fn weight_for_turn(&mut self, weight: u32) -> u32 {
        let reduced = weight.saturating_sub(self.penalty);
        self.penalty = self.penalty.saturating_sub(1);
        reduced
    }
}

/// Returns the hash of Perl's Cache::Memcached, with which nginx's `hash` is compatible: 15 bits of the CRC-32.
fn memcached_hash(key: impl Iterator<Item = u8>) -> u32 {
    const POLYNOMIAL: u32 = 0xEDB8_8320;
    let divide = |rest: u32, _| (rest >> 1) ^ ((rest & 1) * POLYNOMIAL);
    let crc = !key.fold(u32::MAX, |rest, byte| (0..8).fold(rest ^ u32::from(byte), divide));
    (crc >> 16) & 0x7FFF
}

/// Returns nginx's `$uri` for a request's target: its decoded path, without empty segments, `.` and `..`.
fn normalized_path(target: &str) -> Vec<u8> {
    let mut parts = target.split(['?', '#']).next().unwrap_or(target).split('%');
    let mut decoded = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let digits = part.get(..2).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        let byte = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        decoded.push(byte.unwrap_or(b'%'));
        decoded.extend(&part.as_bytes()[if byte.is_some() { 2 } else { 0 }..]);
    }
    let Some(path) = decoded.strip_prefix(b"/") else { return decoded };
    let (mut segments, mut ends_in_slash) = (vec![&b""[..]], false);
    for segment in path.split(|byte| *byte == b'/') {
        ends_in_slash = matches!(segment, b"" | b"." | b"..");
        if !ends_in_slash {
            segments.push(segment);
        } else if segment == b".." && segments.len() > 1 {
            segments.pop();
        }
    }
    segments.extend(ends_in_slash.then_some(&b""[..]));
    segments.join(&b'/')
}

impl Balancer {
    /// Draws the phase of nginx's clock, so that a fault at a round time is not always at the start of a second.
    pub(in super::super) fn start_proxy_clock(&mut self, cx: &mut Context<'_>) {
        if let Some(Program::Nginx(_)) = self.program() {
            self.proxy.clock_offset = SECOND / Time::from(PHASES) * Time::from(cx.choose(PHASES));
        }
    }

    pub(super) fn route_as_nginx(&mut self, cx: &mut Context<'_>, settings: Settings, request: Unassigned) {
        let Some(server) = self.select_upstream(cx, &request) else {
            return request.fail(cx, None, Failure::NoServer); // "no live upstreams"
        };
        let failures = &mut self.backends[server as usize].upstream.failures;
        if failures.count > 0 && !failures.in_window {
            failures.is_on_trial = true;
            self.open_window(cx, settings, server);
        }
        self.connect(cx, server, request);
    }

    fn select_upstream(&mut self, cx: &mut Context<'_>, request: &Unassigned) -> Option<u32> {
        let mut live = self.live_upstreams(request.failed_at());
        match (&self.config.policy, request.key.as_deref()) {
            (Policy::Hash { .. }, Some(key)) => self.hash_as_nginx(key, request.failed_at()),
            (Policy::Random, _) => self.draw(cx, &live),
            (Policy::Choices(_), _) => {
                let first = self.draw(cx, &live)?;
                live.retain(|server| *server != first);
                let second = self.draw(cx, &live).unwrap_or(first);
                least_loaded(&[first, second], &|server| self.usage(server)).pop()
            }
            (Policy::LeastConnections, _) => match least_loaded(&live, &|server| self.usage(server))[..] {
                [only] => Some(only),
                ref tied => self.next_in_turn(tied),
            },
            _ => self.next_in_turn(&live),
        }
    }

    /// Returns the servers that can take a try which these servers have failed.
    fn live_upstreams(&self, failed_at: &[u32]) -> Servers {
        self.available_where(&|server| self.has_room(server) && !failed_at.contains(&server))
    }

    /// Returns the server of a key, for a try that these servers have failed.
    pub(super) fn hash_as_nginx(&mut self, key: &str, failed_at: &[u32]) -> Option<u32> {
        let live = self.live_upstreams(failed_at);
        let hashes_path = matches!(self.program(), Some(Program::Nginx(settings)) if settings.hashes_path);
        let path = hashes_path.then(|| normalized_path(key));
        let key = path.as_deref().unwrap_or(key.as_bytes());
        if self.is_consistent() {
            return self.on_ring(&String::from_utf8_lossy(key), &live);
        }
        // Each rehash adds the hash of its number and the key. A retry goes on after the server that has failed.
        let all: Servers = (0..self.backends.len() as u32).collect();
        let (mut hash, mut failed) = (0, failed_at.iter().peekable());
        for rehash in 0..=MAX_SKIPS + failed_at.len() {
            let number = if rehash == 0 { String::new() } else { rehash.to_string() };
            hash += u64::from(memcached_hash(number.bytes().chain(key.iter().copied())));
            let server = self.by_remainder(hash, &all)?;
            if failed.next_if_eq(&&server).is_none() && failed.peek().is_none() && live.contains(&server) {
                return Some(server);
            }
        }
        self.next_in_turn(&live)
    }

    /// Returns `true` if failures can suspend a server.
    pub(super) fn suspends(&self, settings: Settings) -> bool {
        settings.max_fails > 0 && self.backends.len() > 1
    }

    /// Counts a failure, and passes its try to the next server. Returns the try if the settings do not allow that.
    pub(super) fn retry_as_nginx(
        &mut self,
        cx: &mut Context<'_>,
        settings: Settings,
        server: u32,
        request: Unassigned,
        cause: Cause,
    ) -> Option<Unassigned> {
        let listed = if let Cause::Server(failure) = cause { failure } else { Failure::Timeout };
        let was_sent = !matches!(cause, Cause::ConnectTimeout | Cause::Server(Failure::Refused));
        let details = Details::of(&request.details);
        let is_read = matches!(split_request(&details.body), None | Some(("read" | "scan", ..)));
        let is_idempotent = details.idempotent.unwrap_or(is_read);
        let tries = settings.tries.map_or(self.members, |tries| tries.min(self.members));
        let is_retried = self.retries_on(listed)
            && request.failed_at().len() < tries as usize
            && (is_idempotent || !was_sent || settings.non_idempotent);
        // An error response that reaches the client is no failure of its server.
        if is_retried || !matches!(listed, Failure::Error | Failure::Expired) {
            self.count_failure(cx, settings, server);
        } else {
            self.count_success(cx, settings, server);
        }
        if !is_retried {
            return Some(request);
        }
        self.route(cx, request);
        None
    }

    fn count_failure(&mut self, cx: &mut Context<'_>, settings: Settings, server: u32) {
        if !self.suspends(settings) {
            return;
        }
        let backend = &mut self.backends[server as usize];
        let (failures, weight) = (&mut backend.upstream.failures, backend.member.weight);
        (failures.count, failures.is_on_trial) = (failures.count.saturating_add(1), false);
        failures.penalty = weight.min(failures.penalty + weight / settings.max_fails);
        self.open_window(cx, settings, server);
    }

    pub(super) fn count_success(&mut self, cx: &mut Context<'_>, settings: Settings, server: u32) {
        let failures = &mut self.backends[server as usize].upstream.failures;
        if std::mem::take(&mut failures.is_on_trial) {
            failures.count = 0;
            self.update_suspension(cx, settings, server);
        }
    }

    fn open_window(&mut self, cx: &mut Context<'_>, settings: Settings, server: u32) {
        // nginx compares whole seconds, so the window also has the rest of the current one.
        let now = cx.monotonic().saturating_add_unsigned(self.proxy.clock_offset);
        let rest = SECOND - now.rem_euclid(SECOND as Reading).unsigned_abs();
        cx.serving_nothing()
            .arm(Timer::Readmit(server), Span::exactly(settings.fail_timeout.saturating_add(rest)));
        self.backends[server as usize].upstream.failures.in_window = true;
        self.update_suspension(cx, settings, server);
    }

    pub(in super::super) fn close_window(&mut self, cx: &mut Context<'_>, server: u32) {
        if let Some(Program::Nginx(settings)) = self.program() {
            self.backends[server as usize].upstream.failures.in_window = false;
            self.update_suspension(cx, settings, server);
        }
    }

    fn update_suspension(&mut self, cx: &mut Context<'_>, settings: Settings, server: u32) {
        let backend = &mut self.backends[server as usize];
        let failures = &backend.upstream.failures;
        let is_suspended = failures.in_window && failures.count >= settings.max_fails;
        if std::mem::replace(&mut backend.ejected, is_suspended) != is_suspended {
            cx.note(
                if is_suspended { "server ejected" } else { "server readmitted" },
                backend.member.node.0.into(),
            );
            self.rate(server);
            self.record_size(cx);
        }
    }
}
