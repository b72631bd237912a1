//! Requests: numbered by the first server, handed on, acknowledged, carried out and answered.
//!
//! ```text
//!  Request [on_request] -> numbered [append] -> handed on [hand_on]
//!                                                   v
//!  Answer <- carried out [advance] <- Ack [on_ack] <- stored [on_forward]
//! ```
use distlab_components::answered::Session;
use distlab_components::store::Answer;

use super::*;
use crate::replicas::config::Replicate;
use crate::replicas::state::{Command, Effect, Named, Snapshot};

/// How many [windows](Server::window) of entries a log has when it becomes a state but for the last one.
const MOST_WINDOWS: u64 = 4;

impl Server {
    /// A client wants something carried out.
    pub(super) fn on_request(&mut self, cx: &mut Cx<'_, Node>, command: Arc<Command>, retry: bool) {
        let Some(office) = &self.office else { return };
        let unordered = self.config.scheme == Scheme::Active && !self.config.ordered;
        // One that is bound to a later epoch stands still until it knows who belongs to that.
        let is_bound = office.epoch() < cx.disk().own().promise && !self.breaks(Mutant::NoFencing);
        if office.blank || is_bound {
            return;
        }
        let memory = self.memory();
        if let Some(answer) = self.replica.recall(&command.session, memory) {
            return self.answer_again(cx, command.session, answer);
        }
        if !office.is_first() && !unordered {
            if retry && self.config.scheme == Scheme::Active {
                self.ask_for_the_rest(cx);
            }
            return;
        }
        if retry && memory != Memory::Off && self.is_under_way(cx.disk().own(), &command.session) {
            return; // it is answered when it is settled
        }
        let Some(command) = self.prepare(cx, command) else { return };
        self.append(cx, Entry(command));
        self.advance(cx);
    }

    /// Whether a request is in the log and not carried out.
    fn is_under_way(&self, own: &Kept, session: &Session) -> bool {
        own.log.after_number(self.applied).any(|it| it.0.session == *session)
    }

    /// What is handed on: the request, or the state that it leads to. None: it has led to one before.
    fn prepare(&mut self, cx: &Cx<'_, Node>, command: Arc<Command>) -> Option<Arc<Command>> {
        if self.config.replicate == Replicate::Request {
            Some(command)
        } else {
            self.state_after(cx, &command)
        }
    }

    fn state_after(&mut self, cx: &Cx<'_, Node>, command: &Command) -> Option<Arc<Command>> {
        let (memory, own) = (self.memory(), cx.disk().own());
        let ahead = self.ahead.get_or_insert_with(|| {
            let mut ahead = self.replica.clone();
            own.log.after_number(self.applied).for_each(|it| ahead.apply(&it.0, memory, |_| ()));
            ahead
        });
        let before = ahead.count;
        let answer = ahead.apply(command, memory, Answer::clone);
        let effect = Effect::State { machine: ahead.machine.clone(), answer };
        (ahead.count > before).then(|| Arc::new(Named { session: command.session, effect }.into()))
    }

    /// Puts a request at the end of the log, and hands it on.
    #[inline]
    fn append(&mut self, cx: &mut Cx<'_, Node>, entry: Entry) {
        cx.write(Write::Append(entry));
        self.hand_on(cx);
    }

    /// The server above hands a request on.
    pub(super) fn on_forward(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, index: u64, entry: Entry) {
        let last = cx.disk().own().log.last();
        let unfenced = self.breaks(Mutant::NoFencing);
        let Some(office) = self.office.as_ref().filter(|it| !it.blank) else { return };
        if office.above != Some(from) && !unfenced {
            return cx.remark("refused", index); // sent by hand
        }
        let speaks = office.at.is_none() || self.config.scheme != Scheme::Active;
        if index > last + 1 {
            self.early.insert(index, entry);
            return self.mind_others(cx);
        }
        if index == last + 1 {
            self.append(cx, entry);
            if !self.early.is_empty() {
                self.take_early(cx);
            }
            let joins = self.office.as_ref().is_some_and(|it| it.at.is_none());
            if !self.advance(cx) && !joins {
                return; // it speaks when those below it have
            }
        }
        if speaks {
            self.acknowledge_to(cx, from);
        }
    }

    /// What came early may follow now.
    pub(super) fn take_early(&mut self, cx: &mut Cx<'_, Node>) {
        let mut next = cx.disk().own().log.last() + 1;
        while let Some((index, entry)) = self.early.pop_first_if(|it| *it <= next) {
            if index == next {
                self.append(cx, entry);
                next += 1;
            }
        }
    }

    /// Tells the server above how far it is.
    pub(super) fn acknowledge(&self, cx: &mut Cx<'_, Node>) {
        if let Some(above) = self.office.as_ref().and_then(|it| it.above) {
            self.acknowledge_to(cx, above);
        }
    }

    /// A client lacks its answer, so perhaps it has missed something. It says so once in a while only: whenever it does, it is
    /// sent all that it lacks, and if it is slow, that is more and more.
    fn ask_for_the_rest(&mut self, cx: &mut Cx<'_, Node>) {
        if !std::mem::replace(&mut self.resends, true) {
            self.acknowledge(cx);
            cx.arm(Timer::Resend, self.config.retry);
        }
    }

    fn acknowledge_to(&self, cx: &mut Cx<'_, Node>, above: NodeId) {
        let Some(office) = &self.office else { return };
        let (epoch, length) = (office.epoch(), cx.disk().own().log.last());
        let ack = match office.blank {
            true => Msg::Blank { epoch },
            false => Msg::Ack { epoch, length, settled: office.settled },
        };
        if self.breaks(Mutant::AckBeforeSync) { cx.send_at_once(above, ack) } else { cx.send(above, ack) }
    }

    /// Somebody below says how far it is.
    pub(super) fn on_ack(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, length: u64, settled: u64) {
        let scheme = self.config.scheme;
        let Some(office) = &mut self.office else { return };
        let Some(at) = office.below.iter().position(|it| it.member.node == from) else { return };
        let link = &mut office.below[at];
        let was_complete = link.is_complete();
        link.hear(scheme, length, settled);
        if link.joins && link.goal.is_none() {
            self.see_how_it_joins(cx, at);
        }
        if self.advance(cx) && scheme == Scheme::Chain {
            self.acknowledge(cx);
        }
        if !was_complete && self.office.as_ref().is_some_and(|it| it.below[at].is_complete()) {
            self.say_who_has_joined(cx);
        }
        self.hand_on(cx);
        if !self.waiting.is_empty() {
            self.serve_waiting(cx);
        }
    }

    /// Sees how much is settled by now, and carries that out. Whether it was more than before.
    pub(super) fn advance(&mut self, cx: &mut Cx<'_, Node>) -> bool {
        let last = cx.disk().own().log.last();
        let (scheme, early) = (self.config.scheme, self.is_early());
        let Some(office) = &self.office else { return false };
        let settled = if early && office.is_first() { last } else { office.settle(scheme, last) };
        settled > office.settled && self.settle(cx, settled)
    }

    /// Everything up to a number is settled: carries it out, and answers whom it is to answer. Whether it was not before.
    pub(super) fn settle(&mut self, cx: &mut Cx<'_, Node>, settled: u64) -> bool {
        let (scheme, early, memory) = (self.config.scheme, self.is_early(), self.memory());
        let Some(office) = self.office.as_mut().filter(|it| settled > it.settled && !it.blank) else {
            return false;
        };
        office.settled = settled;
        let answers = match scheme {
            _ if early => office.is_first(),
            Scheme::PrimaryBackup => office.is_first(),
            Scheme::Chain => office.is_last() && office.retired.is_none(),
            Scheme::Active => true,
        };
        let epoch = office.epoch();
        while self.applied < settled {
            let Some(command) = cx.disk().own().log.get(self.applied + 1) else { break };
            let session = command.session;
            self.applied += 1;
            if let Some(answer) = self.replica.apply(command, memory, |it| answers.then(|| it.clone())) {
                tell(cx, session, epoch, answer);
            }
        }
        if self.applied >= cx.disk().own().log.before() + MOST_WINDOWS * self.window() {
            self.compact(cx);
        }
        true
    }

    /// A request that was carried out comes again. Its answer is certain only if nobody can take over who has not seen it.
    fn answer_again(&mut self, cx: &mut Cx<'_, Node>, session: Session, answer: Answer) {
        let Some(office) = &self.office else { return };
        let epoch = office.epoch();
        let speaks = office.is_first() || self.config.scheme == Scheme::Active;
        match self.is_levelled() {
            _ if !speaks => {}
            true => tell(cx, session, epoch, answer),
            false => self.wait_to_answer(cx, session),
        }
    }

    /// A long log becomes a state, but for its end: whoever is below may lack that much.
    fn compact(&self, cx: &mut Cx<'_, Node>) {
        let (window, log) = (self.window(), &cx.disk().own().log);
        let snapshot = Snapshot { index: self.applied, replica: self.replica.clone() };
        // Whole windows go, so that what stays need not be copied.
        let gone = ((self.applied - log.before()) / window - 1) * window;
        let shorter = log.since(log.before() + gone, Arc::new(snapshot));
        cx.write(Write::Log(shorter));
    }
}

impl Link {
    /// It says how far it is: within an epoch never less than before.
    #[inline]
    fn hear(&mut self, scheme: Scheme, length: u64, settled: u64) {
        if scheme == Scheme::Active && !self.joins {
            // It speaks only when it lacks something.
            (self.stored, self.acked, self.sent) = (Some(length), length, length);
            return;
        }
        let acked = if scheme == Scheme::Chain && !self.joins { settled } else { length };
        self.stored = self.stored.max(Some(length));
        self.acked = self.acked.max(acked);
        self.sent = self.sent.max(length);
    }
}

/// Answers a client.
pub(super) fn tell(cx: &mut Cx<'_, Node>, session: Session, epoch: u32, answer: Answer) {
    let Session { client, lane, seq } = session;
    cx.send(client, Msg::Answer { lane, epoch, seq, answer });
}
