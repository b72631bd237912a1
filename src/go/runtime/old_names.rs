//! Earlier names of public items, kept so that existing code compiles.
use distlab_sim::Time;

#[doc(hidden)]
pub use super::{
    AccessKind as Manner, GoroutineInfo as Waiting, HostError as Gone, HostRequest as Asked,
    HostValue as Given, MAX_PROCESSORS as MOST_PROCESSORS, MAX_SELECT_CASES as MOST_CASES,
    MAX_SMALL_INT as MOST_SMALL, NO_REG as NOWHERE, NewObject as Made, NoHost as Nobody, ObjectKind as New,
    ReplayError as Astray, Response as Answer, StepDescription as Told, StopReason as Why,
    extend_history as told, foreign_program as outside,
};
use super::{Error, Found, Host, Pause, Program, ReplayError, Run, State, Step, StepDescription};

#[doc(hidden)]
impl Run {
    pub fn go_on(
        &mut self,
        host: &mut dyn Host,
        until: Option<Time>,
        steps: Option<u64>,
        watch: &mut dyn FnMut() -> bool,
    ) -> Result<Pause, Error> {
        self.run(host, until, steps, watch)
    }

    pub fn hand_out(&mut self, key: u64) {
        self.set_foreign_main(key);
    }

    pub fn is_blind(&self) -> bool {
        self.race_detector_overflowed()
    }

    pub fn after(
        &self,
        host: &mut dyn Host,
        synchronous: bool,
        steps: &[Step],
    ) -> Result<(Self, Vec<StepDescription>), ReplayError> {
        self.replay(host, synchronous, steps)
    }
}

#[doc(hidden)]
impl State {
    pub fn go(&mut self, program: &Program, host: &mut dyn Host, step: Step) -> Result<Found, Error> {
        self.apply(program, host, step)
    }

    pub fn tell(&self, program: &Program, step: Step) -> StepDescription {
        self.describe(program, step)
    }

    pub fn place_of(&self, program: &Program, number: u32) -> (String, u32) {
        self.source_location(program, number)
    }
}

#[doc(hidden)]
impl Program {
    pub fn place_of(&self, location: u32) -> (&str, u32) {
        self.source_location(location)
    }

    pub fn is_outside(&self) -> bool {
        self.is_foreign()
    }
}
