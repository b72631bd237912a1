//! Active health checks.
//!
//! Without a timeout, all servers are probed on one beat, and a probe fails when the next is due. With one, each server
//! has its own schedule: the next probe follows one interval after the end of the last.
use distlab_sim::{Reading, Span, Time, syn_timeout};

use super::super::config::HealthCheck;
use super::{Balancer, Context, Msg, Timer};

/// The number of times within the first interval at which a server's first probe may be sent.
const PHASES: u32 = 64;

impl Balancer {
    /// Returns the settings of health checks and their timeout, if they have one.
    fn timed_checks(&self) -> Option<(HealthCheck, Time)> {
        self.config.health_check.and_then(|check| Some((check, check.timeout?)))
    }

    pub(super) fn start_health_checks(&mut self, cx: &mut Context<'_>) {
        let Some((check, _)) = self.timed_checks() else { return self.check_health(cx) };
        let count = self.backends.len() as u32;
        for server in 0..count {
            if self.config.proxy.is_none() {
                self.start_probing(cx, server);
                continue;
            }
            // HAProxy starts each server one failure from down, and spreads the first checks over one interval.
            let backend = &mut self.backends[server as usize];
            (backend.streak, backend.upstream.is_unchecked) = (check.fall.saturating_sub(1), true);
            self.schedule_probe(cx, server, check.every / Time::from(count) * Time::from(server));
        }
    }

    /// Schedules the first probe of a server at a random time, if checks have a timeout and it has had none.
    pub(super) fn start_probing(&mut self, cx: &mut Context<'_>, server: u32) {
        if let Some((check, _)) =
            self.timed_checks().filter(|_| self.backends[server as usize].probe.is_none())
        {
            let phase = check.every / Time::from(PHASES) * Time::from(cx.choose(PHASES));
            self.schedule_probe(cx, server, phase);
        }
    }

    /// Sets the time until the server's next probe, or until the timeout of its current one.
    fn schedule_probe(&mut self, cx: &mut Context<'_>, server: u32, wait: Time) {
        self.schedule_round(cx, server, self.round, wait);
    }

    /// Like [`schedule_probe`](Self::schedule_probe), for a probe that may have begun in an earlier round.
    fn schedule_round(&mut self, cx: &mut Context<'_>, server: u32, round: u64, wait: Time) {
        let due = cx.monotonic().saturating_add_unsigned(wait);
        if let Some((_, earlier)) = self.backends[server as usize].probe.replace((round, due)) {
            self.probes.remove(&(earlier, server));
        }
        self.probes.insert((due, server));
        let first: Reading = self.probes.first().map_or(due, |(first, _)| *first);
        let rest = Time::try_from(first.saturating_sub(cx.monotonic())).unwrap_or(0);
        cx.serving_nothing().arm(Timer::Probe, Span::exactly(rest));
    }

    /// Counts the probes whose time is up as failed, and sends those that are due.
    pub(super) fn check_health(&mut self, cx: &mut Context<'_>) {
        let Some(check) = self.config.health_check else { return };
        self.round += 1;
        if let Some(timeout) = check.timeout {
            let Some(&(_, server)) = self.probes.first() else { return };
            if self.connect_for_check(cx, server, timeout) {
                return;
            }
            let is_sent = !self.count_probe(cx, server, false) && self.send_probe(cx, server);
            return self.schedule_probe(cx, server, if is_sent { timeout } else { check.every }.max(1));
        }
        for server in 0..self.backends.len() as u32 {
            self.count_probe(cx, server, false);
            self.send_probe(cx, server);
        }
        cx.arm(Timer::Probe, Span::exactly(check.every.max(1)));
    }

    /// Probes a server. Returns `false` if it is drained.
    fn send_probe(&mut self, cx: &mut Context<'_>, server: u32) -> bool {
        let backend = &mut self.backends[server as usize];
        backend.probing = backend.member.weight > 0;
        if backend.probing {
            cx.send(backend.member.node, Msg::Probe(self.round));
        }
        backend.probing
    }

    /// Begins or repeats the handshake of a proxy's check. Returns `false` if the check has timed out, or needs none.
    fn connect_for_check(&mut self, cx: &mut Context<'_>, server: u32, timeout: Time) -> bool {
        let backend = &mut self.backends[server as usize];
        let (round, elapsed) = match (backend.probe, backend.upstream.check_handshake) {
            _ if self.config.proxy.is_none() => return false,
            _ if !backend.probing && backend.member.weight > 0 => (self.round, 0),
            (Some((round, _)), Some(elapsed)) => (round, elapsed),
            _ => return false,
        };
        let Some(wait) = syn_timeout(elapsed, timeout.max(1)) else { return false };
        (backend.probing, backend.upstream.check_handshake) = (true, Some(elapsed + wait));
        cx.send(backend.member.node, Msg::ProbeConnect(round));
        self.schedule_round(cx, server, round, wait);
        true
    }

    /// Passes a proxy's TCP check, or sends the request of its HTTP check.
    pub(super) fn on_probe_connected(&mut self, cx: &mut Context<'_>, server: u32, round: u64) {
        let Some((check, timeout)) = self.timed_checks() else { return };
        let backend = &mut self.backends[server as usize];
        let Some((_, due)) = backend.probe.filter(|_| backend.awaits_probe(round)) else { return };
        if check.only_connects {
            return self.on_probe_response(cx, server, round, true);
        }
        // The timer is set for the next SYN, so the check has the rest of its timeout beyond that.
        let beyond =
            backend.upstream.check_handshake.take().map_or(0, |elapsed| timeout.saturating_sub(elapsed));
        let rest = Time::try_from(due.saturating_sub(cx.monotonic())).unwrap_or(0).saturating_add(beyond);
        self.round += 1; // so that a duplicate of the acceptance sends no second request
        cx.send(backend.member.node, Msg::Probe(self.round));
        self.schedule_probe(cx, server, check.read_timeout.unwrap_or(rest));
    }

    pub(super) fn on_probe_response(
        &mut self,
        cx: &mut Context<'_>,
        server: u32,
        round: u64,
        is_alive: bool,
    ) {
        let latest = self.backends[server as usize].probe.map_or(self.round, |(round, _)| round);
        let is_first = self.backends[server as usize].upstream.is_unchecked;
        if round == latest
            && self.count_probe(cx, server, is_alive)
            && let Some((check, _)) = self.timed_checks()
        {
            // A real fault has no fixed phase against the start, so one at a round time must not have one either.
            let skipped = if is_first && is_alive { cx.choose(PHASES) } else { 0 };
            let wait = check.every - check.every / Time::from(PHASES) * Time::from(skipped);
            self.schedule_probe(cx, server, wait.max(1));
        }
    }

    /// Returns `true` if the limit allows one more unhealthy server.
    pub(super) fn may_mark_unhealthy(&self, check: HealthCheck) -> bool {
        check.share.is_none_or(|share| self.may_remove(self.unhealthy(), share, false))
    }

    /// Counts the result of a server's probe. Returns `false` if none is unanswered.
    fn count_probe(&mut self, cx: &mut Context<'_>, server: u32, is_alive: bool) -> bool {
        let backend = &mut self.backends[server as usize];
        let Some(check) = self.config.health_check.filter(|_| backend.probing) else { return false };
        (backend.probing, backend.upstream.is_unchecked) = (false, false);
        backend.upstream.check_handshake = None;
        backend.streak = if is_alive == backend.healthy { 0 } else { backend.streak.saturating_add(1) };
        if backend.streak < if is_alive { check.rise } else { check.fall }.max(1)
            || (!is_alive && !self.may_mark_unhealthy(check))
        {
            return true;
        }
        let backend = &mut self.backends[server as usize];
        (backend.healthy, backend.streak) = (is_alive, 0);
        if is_alive {
            self.admit(cx, server, "server healthy");
        } else {
            cx.note("server unhealthy", backend.member.node.0.into());
            self.rate(server);
            self.record_size(cx);
        }
        true
    }
}
