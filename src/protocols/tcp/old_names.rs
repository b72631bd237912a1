//! Earlier names of public methods, kept so that existing code compiles.
use distlab_sim::{Cx, Reading};

use super::incoming::Arrived;
use super::outgoing::{Sent, TimeoutAction};
use super::{Config, Host, Incoming, Node, Outgoing, Program, Socket};

#[doc(hidden)]
impl Host {
    pub fn mind(&mut self, cx: &mut Cx<'_, Node>, socket: Socket, enabled: bool) {
        self.set_keep_alive(cx, socket, enabled);
    }

    pub fn settle(&mut self, cx: &mut Cx<'_, Node>, socket: Socket) {
        self.flush_ack(cx, socket);
    }
}

#[doc(hidden)]
impl Incoming {
    pub fn tell_window(&mut self, config: &Config) -> u32 {
        self.advertise_window(config)
    }

    pub fn wants(&self, config: &Config, offset: i64, takes: u64) -> bool {
        self.is_acceptable(config, offset, takes)
    }

    pub fn take(&mut self, config: &Config, offset: u64, arrived: Arrived) -> bool {
        self.receive(config, offset, arrived)
    }

    pub fn has_news(&self, config: &Config) -> bool {
        self.needs_window_update(config)
    }
}

#[doc(hidden)]
impl Outgoing {
    pub fn pull(&mut self, config: &Config, now: Reading, forced: bool) -> Option<Sent> {
        self.next_segment(config, now, forced)
    }

    pub fn repeat(&mut self) -> Option<Sent> {
        self.retransmit_oldest()
    }

    pub fn is_under_way(&self) -> bool {
        self.has_in_flight()
    }

    pub fn late(&mut self, config: &Config) -> TimeoutAction {
        self.on_timeout(config)
    }

    pub fn heard(&mut self) {
        self.on_peer_activity();
    }
}

#[doc(hidden)]
impl Program {
    pub fn go_on(&mut self, host: &mut Host, cx: &mut Cx<'_, Node>) {
        self.advance(host, cx);
    }
}
