//! Failover without epochs, in which the servers monitor each other. This is the lecture notes' protocol, and
//! it shows how split brain arises.
//!
//! A backup that suspects the primary takes over, either after a test-and-set on a shared flag or without any
//! arbiter. The old primary is not fenced, so it may continue too. Logs are not reconciled, so an update that
//! reached only some backups stays missing on the others.
use distlab_sim::OpId;

use super::*;

impl Server {
    /// Starts the failure detector, which reports to the service or, without epochs, monitors the other
    /// servers.
    pub(super) fn start_detector(&mut self, cx: &mut Cx<'_, Node>) {
        let config = self.config.clone();
        self.detector = detector::Node::new(config.detector, config.lease);
        if self.uses_epochs() {
            self.detector.watchers.clone_from(&config.service);
        } else {
            let others = config.servers.iter().copied().filter(|node| *node != cx.id);
            (self.detector.watched, self.detector.watchers) = (others.clone().collect(), others.collect());
        }
        cx.lift(&DETECTOR, |cx| self.detector.on_start(cx));
    }

    /// Handles a change in the failure detector. Without epochs, starts a takeover if the primary is
    /// suspected.
    pub(super) fn check_primary(&mut self, cx: &mut Cx<'_, Node>) {
        if self.uses_epochs() {
            return self.serve_waiting(cx); // the lease may have changed
        }
        let Some(office) = &self.office else { return };
        let is_suspected = |it: &Member| self.detector.standing(*it) != detector::PeerStatus::Up;
        let serving = &office.told.config.serving;
        if office.at.is_none_or(|at| at == 0) || !is_suspected(&serving[0]) {
            return;
        }
        match self.config.arbiter {
            Arbiter::Flag => self.send_to_service(cx, configuration::Msg::TestAndSet { value: 1, op: None }),
            _ => {
                let survivors: Vec<Member> = serving.iter().filter(|it| !is_suspected(it)).copied().collect();
                self.continue_with(cx, office.epoch(), survivors);
            }
        }
    }

    /// Handles the service's reply to a test-and-set. With the flag as arbiter, the winner becomes primary.
    pub(super) fn on_tested(&mut self, cx: &mut Cx<'_, Node>, won: bool, value: u32, op: Option<OpId>) {
        if let Some(op) = op {
            cx.reply(op, Reply::Tested { won, value });
        }
        let Some(office) = self.office.as_ref().filter(|_| won && self.config.arbiter == Arbiter::Flag)
        else {
            return;
        };
        let own = Member { node: cx.id, incarnation: cx.disk().own().incarnation };
        let others = office.told.config.serving.iter().filter(|it| **it != own);
        let up = others.filter(|it| self.detector.standing(**it) == detector::PeerStatus::Up);
        let survivors = [own].into_iter().chain(up.copied()).collect();
        self.continue_with(cx, value.saturating_add(1), survivors);
    }

    /// Installs a configuration of the `serving` members, assuming that all of them have this server's log.
    fn continue_with(&mut self, cx: &mut Cx<'_, Node>, epoch: u32, serving: Vec<Member>) {
        let lengths = vec![Some(cx.disk().own().log.last()); serving.len()];
        let config = Configuration { epoch, serving, joining: Vec::new() };
        let told = Arc::new(Announcement { config, lengths, ..Announcement::default() });
        if self.config.arbiter == Arbiter::Flag {
            let own = cx.id;
            for member in told.config.serving.iter().filter(|it| it.node != own) {
                cx.send(member.node, Msg::Service(configuration::Msg::Config(told.clone())));
            }
        }
        self.install_config(cx, told);
    }
}
