//! Servers that look after each other, where no service numbers configurations: the notes' code, and what comes of having
//! nobody to decide.
//!
//! Whoever has lost the primary asks the notes' flag, or nobody, and goes on as it is. Nobody is bound, so the old primary may
//! go on, too; and nobody compares logs, so what reached only some is not made up for.
use distlab_sim::OpId;

use super::*;

impl Server {
    /// Begins to make itself heard, or to watch others.
    pub(super) fn begin_detection(&mut self, cx: &mut Cx<'_, Node>) {
        let config = self.config.clone();
        self.detector = detector::Node::new(config.detector, config.lease);
        if self.is_governed() {
            self.detector.watchers.clone_from(&config.service);
        } else {
            let others = config.servers.iter().copied().filter(|node| *node != cx.id);
            (self.detector.watched, self.detector.watchers) = (others.clone().collect(), others.collect());
        }
        cx.lift(&DETECTOR, |cx| self.detector.on_start(cx));
    }

    /// Looks whether the primary is still there, if that is its business.
    pub(super) fn mind_the_leader(&mut self, cx: &mut Cx<'_, Node>) {
        if self.is_governed() {
            return self.serve_waiting(cx); // a lease
        }
        let Some(office) = &self.office else { return };
        let lost = |it: &Member| self.detector.standing(*it) != detector::Standing::Up;
        let serving = &office.told.config.serving;
        if office.at.is_none_or(|at| at == 0) || !lost(&serving[0]) {
            return;
        }
        match self.config.arbiter {
            Arbiter::Flag => self.tell_service(cx, configuration::Msg::TestAndSet { value: 1, op: None }),
            _ => {
                let left: Vec<Member> = serving.iter().filter(|it| !lost(it)).copied().collect();
                self.go_on_with(cx, office.epoch(), left);
            }
        }
    }

    /// The service has answered a test-and-set.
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
        let up = others.filter(|it| self.detector.standing(**it) == detector::Standing::Up);
        let left = [own].into_iter().chain(up.copied()).collect();
        self.go_on_with(cx, value.saturating_add(1), left);
    }

    /// Goes on with those who are left, as far as it knows, as if all had the same log.
    fn go_on_with(&mut self, cx: &mut Cx<'_, Node>, epoch: u32, serving: Vec<Member>) {
        let lengths = vec![Some(cx.disk().own().log.last()); serving.len()];
        let config = Configuration { epoch, serving, joining: Vec::new() };
        let told = Arc::new(Told { config, lengths, ..Told::default() });
        if self.config.arbiter == Arbiter::Flag {
            let own = cx.id;
            for member in told.config.serving.iter().filter(|it| it.node != own) {
                cx.send(member.node, Msg::Service(configuration::Msg::Config(told.clone())));
            }
        }
        self.take_office(cx, told);
    }
}
