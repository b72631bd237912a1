//! Advances a world together with its external nodes, on the wall clock or in virtual time.
use std::any::Any;
use std::io;
use std::time::{Duration, Instant};

use distlab_sim::{Protocol, Time, World};
use mio::{Events, Poll, Registry, Token, Waker};

/// The token of [`WallClock::wake`]. Drivers may use all others.
const WAKE: Token = Token(usize::MAX);

/// The longest wait, in nanoseconds. It bounds how far an idle world's time lags behind the wall clock.
const LONGEST_WAIT: Time = 50_000_000;

/// The reason why a world with external nodes cannot continue.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The world refused an operation or exceeded a limit.
    #[error(transparent)]
    World(#[from] distlab_sim::Error),
    /// A process, file or socket failed.
    #[error("{0}")]
    Outside(String),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Outside(error.to_string())
    }
}

/// Runs the external nodes of a world.
pub trait Driver<P: Protocol>: Any + Send {
    /// Notes the instant of time 0, in real time.
    fn on_clock_start(&mut self, _zero: Instant) {}

    /// Notes that a descriptor registered under `token` has become ready.
    fn on_ready(&mut self, token: Token);

    /// Executes the world's handoffs, and all of the driver's own work that is due at the world's time.
    fn poll(&mut self, world: &mut World<P>) -> Result<(), Error>;

    /// Returns the time at which [`poll`](Self::poll) next has work, unless a descriptor becomes ready earlier.
    fn next_deadline(&self) -> Option<Time>;

    /// Ends all processes. A second call has no effect.
    fn close(&mut self);
}

/// Returns the time of the next event of the world or the driver. It is not in the past.
pub fn next_due<P: Protocol>(world: &World<P>, driver: &dyn Driver<P>) -> Option<Time> {
    let due = world.next_event_at().into_iter().chain(driver.next_deadline()).min();
    due.map(|it| it.max(world.now()))
}

/// Executes the world's events up to `time`, and then the driver's work.
pub fn advance<P: Protocol>(
    world: &mut World<P>,
    driver: &mut dyn Driver<P>,
    time: Time,
) -> Result<(), Error> {
    world.run_until(time)?;
    driver.poll(world)
}

/// The monotonic clock of a world that runs in real time.
pub struct WallClock {
    zero: Instant,
    waker: Waker,
}

impl WallClock {
    /// Returns the instant at which the clock was started.
    pub fn zero(&self) -> Instant {
        self.zero
    }

    /// Returns the nanoseconds since the clock was started.
    pub fn now(&self) -> Time {
        self.zero.elapsed().as_nanos() as Time
    }

    /// Ends the current or next [`Waiter::wait`].
    pub fn wake(&self) {
        let _ = self.waker.wake(); // the wait still ends after `LONGEST_WAIT`
    }
}

/// Waits for a time or for descriptors. It is separate from the driver, so that a wait needs no lock.
pub struct Waiter {
    poll: Poll,
    events: Events,
}

impl Waiter {
    /// Creates a waiter without descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self { poll: Poll::new()?, events: Events::with_capacity(1024) })
    }

    /// Returns a handle with which a driver registers its descriptors.
    pub fn registry(&self) -> io::Result<Registry> {
        self.poll.registry().try_clone()
    }

    /// Starts the clock at 0. Call this only once.
    pub fn start_clock(&self) -> io::Result<WallClock> {
        Ok(WallClock { zero: Instant::now(), waker: Waker::new(self.poll.registry(), WAKE)? })
    }

    /// Waits for a descriptor for at most `timeout` nanoseconds. It may return earlier.
    pub fn wait(&mut self, timeout: Time) -> io::Result<()> {
        let timeout = Duration::from_nanos(timeout.min(LONGEST_WAIT));
        #[cfg(target_os = "linux")]
        let timeout = self.refine(timeout);
        match self.poll.poll(&mut self.events, Some(timeout)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(()),
            result => result,
        }
    }

    /// Returns a timeout in whole milliseconds, to which `epoll` would round up. Executes a shorter wait itself.
    #[cfg(target_os = "linux")]
    fn refine(&self, timeout: Duration) -> Duration {
        use std::os::fd::AsFd;

        use nix::poll::{PollFd, PollFlags, ppoll};
        let whole = Duration::from_millis(timeout.as_millis() as u64);
        if whole.is_zero() && !timeout.is_zero() {
            let epoll = PollFd::new(self.poll.registry().as_fd(), PollFlags::POLLIN);
            let _ = ppoll(&mut [epoll], Some(timeout.into()), None); // a wait may end early
        }
        whole
    }

    /// Returns the tokens that the last wait found ready.
    pub fn ready(&self) -> impl Iterator<Item = Token> {
        self.events.iter().map(|it| it.token()).filter(|it| *it != WAKE)
    }
}
