//! The thread of a tracer. Only the thread that attached may use ptrace, so others send it their work.
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::unistd::Pid;

use super::files::FileTimes;
use super::scheduler::Tracer;
use super::start::Mode;
use super::watchdog::Watchdog;
use crate::program::{Failure, Launch};

type Job = Box<dyn FnOnce(&mut Tracer) + Send>;

/// The handle of a tracer thread, which ends with its program or when this is dropped.
pub struct Handle {
    pub root: Option<Pid>,
    waker: Pid,
    /// `None` ends the thread.
    jobs: Sender<Option<Job>>,
    watchdog: Arc<Watchdog>,
    thread: Option<JoinHandle<()>>,
}

impl Handle {
    pub fn start(
        launch: &Launch,
        mode: Mode,
        file_times: FileTimes,
        cpu_limit: Duration,
    ) -> Result<Self, Failure> {
        let launch = launch.clone();
        Self::spawn(move |watchdog| Tracer::start(&launch, mode, file_times, watchdog), cpu_limit)
    }

    /// Starts a thread, which calls `create` for its tracer.
    pub fn spawn(
        create: impl FnOnce(Arc<Watchdog>) -> Result<Tracer, Failure> + Send + 'static,
        cpu_limit: Duration,
    ) -> Result<Self, Failure> {
        let (jobs, job_receiver) = mpsc::channel::<Option<Job>>();
        let (start_sender, started) = mpsc::channel();
        let watchdog = Arc::new(Watchdog::new(cpu_limit));
        let shared = watchdog.clone();
        let trace = move || match create(shared) {
            Ok(mut tracer) => {
                let _ = start_sender.send(Ok((tracer.root, tracer.waker.id())));
                while tracer.watchdog.failure.get().is_none()
                    && let Ok(Some(job)) = job_receiver.recv()
                {
                    job(&mut tracer);
                }
            }
            Err(failure) => drop(start_sender.send(Err(failure))),
        };
        let thread = thread::Builder::new().name("distlab-tracer".into()).spawn(trace);
        let thread = thread.map_err(|error| Failure::Start(error.to_string()))?;
        let (root, waker) = started.recv().map_err(|_| tracer_lost())??;
        Ok(Self { root, waker, jobs, watchdog, thread: Some(thread) })
    }

    /// Queues `job` for the tracer thread, without waiting for it.
    pub fn post(&self, job: impl FnOnce(&mut Tracer) + Send + 'static) {
        let _ = self.jobs.send(Some(Box::new(job)));
    }

    /// Executes `job` on the tracer thread, and serves as its watchdog meanwhile. Fails if the program has ended.
    pub fn call<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Tracer) -> R + Send + 'static,
        is_cancelled: &mut dyn FnMut() -> bool,
    ) -> Result<R, Failure> {
        let (sender, result) = mpsc::sync_channel(1);
        self.post(move |tracer| drop(sender.send(job(tracer))));
        let result = self.watchdog.receive(&result, self.waker, is_cancelled);
        result.ok_or_else(|| self.watchdog.failure.get().cloned().unwrap_or_else(tracer_lost))
    }
}

fn tracer_lost() -> Failure {
    Failure::Other("lost its tracer, which is a bug in distlab".into())
}

impl Drop for Handle {
    fn drop(&mut self) {
        let _ = self.jobs.send(None);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
