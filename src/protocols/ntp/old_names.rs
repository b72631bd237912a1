//! Former names of public methods, kept so that existing callers compile.

use distlab_sim::Reading;

use super::{Claim, Config, Upstream};

#[doc(hidden)]
impl Upstream {
    pub fn ask(&mut self, sent: Reading) {
        self.on_poll(sent);
    }

    pub fn answer(
        &mut self,
        now: Reading,
        sent: Reading,
        at: Reading,
        claim: Claim,
        config: &Config,
    ) -> bool {
        self.on_response(now, sent, at, claim, config)
    }
}
