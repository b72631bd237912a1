//! The process of a node: reads its task, recovers its disk, and runs its event loop.
mod backend;
mod event_loop;
mod network;
mod probe;
mod recorder;
mod timers;

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;

use distlab_sim::{Protocol, Storage};

use self::backend::Machine;
use self::event_loop::Node;
use self::network::Network;
use self::recorder::Recorder;
use super::control::{self, Announcement, Boot, Failure, Task, VERSION};
use crate::codec::Codec;
use crate::links::Links;
use crate::pacing::Waiter;
use crate::storage::{self, Recovered, Store, Writer};

/// The interpreter in which a node's handlers run.
pub trait Interpreter<P: Protocol> {
    /// Loads the user's classes.
    fn prepare(&mut self, payload: &[u8]) -> Result<(), Failure>;
    /// Sets the names of all nodes. The list only grows.
    fn set_names(&mut self, names: &[String]);
    /// Runs `body`, which may call handlers.
    fn enter(&self, body: &mut dyn FnMut() -> Result<(), Failure>) -> Result<(), Failure>;
    /// Returns the exception that the user's code has raised since the last call, if any.
    fn check(&self) -> Result<(), Failure>;
    /// Serializes the status that users see.
    fn status(&self, state: &P, disk: &P::Disk) -> Result<Vec<u8>, Failure>;
}

/// Executes the task on standard input, and returns the exit status. A node returns only if it fails.
pub fn run<P: Codec>(interpreter: &mut dyn Interpreter<P>) -> io::Result<i32> {
    let mut owner = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let result = read_task().and_then(|task| match task {
        Task::Run(boot) => serve(&boot, interpreter, &mut owner),
        Task::Clean(folder, cleanup) => Ok(cleanup.execute(folder.as_ref())?),
    });
    let Err(failure) = interpreter.check().and(result) else { return Ok(0) };
    if let Failure::Outside(text) = &failure {
        let _ = writeln!(io::stderr(), "{text}"); // the disk may be full
    }
    announce(&mut owner, &Announcement::Failed(failure)).map(|()| 1)
}

fn read_task() -> Result<Task, Failure> {
    let read_line = || io::stdin().lines().next().transpose().map(Option::unwrap_or_default);
    let version = read_line()?;
    if version != VERSION {
        return Err(format!("its host has distlab {VERSION}, but the owner has {version:.20?}").into());
    }
    control::from_line(&read_line()?).ok_or_else(|| "standard input does not hold a task".to_owned().into())
}

fn announce(owner: &mut File, announcement: &Announcement) -> io::Result<()> {
    // The interpreter may have printed an incomplete line while it started.
    owner.write_all(format!("\n{}\n", control::to_line(announcement)).as_bytes())
}

fn serve<P: Codec>(
    boot: &Boot,
    interpreter: &mut dyn Interpreter<P>,
    owner: &mut File,
) -> Result<(), Failure> {
    let folder = Path::new(&boot.folder);
    if boot.has_log {
        storage::require_log(folder)?;
    }
    storage::create_folder(folder)?;
    let log = File::options().create(true).append(true).open(folder.join("stderr"))?;
    nix::unistd::dup2_stdout(&log).and(nix::unistd::dup2_stderr(&log)).map_err(io::Error::from)?;

    interpreter.prepare(&boot.payload)?;
    let state = P::decode_node(&boot.state)?;
    let (store, recovered) = Store::open(folder)?;
    let disk = replay(&state, recovered).map_err(|it| format!("{}: {it}", folder.display()))?;

    let waiter = Waiter::new()?;
    let clock = Arc::new(waiter.start_clock()?);
    let waker = clock.clone();
    let writer = Writer::start(store, boot.fsync, Box::new(move || waker.wake()));
    let key = boot.key[..].try_into().map_err(|_| "the key has the wrong length".to_owned())?;
    let mut links = Links::new(waiter.registry()?, 0, boot.id.0, vec![(boot.id.0, boot.name.clone())], key);
    let address = boot.ip.parse().map_err(io::Error::other).and_then(|ip| links.listen(ip));
    let address = address.map_err(|error| format!("cannot listen on {}: {error}", boot.ip))?;
    announce(owner, &Announcement::Listening(address.to_string()))?;

    let network = Network::new(boot, links, Recorder::new(boot, clock));
    Node::new(state, disk, Machine::new(boot, network, writer), folder).run(waiter, interpreter)
}

/// Rebuilds the disk from the snapshot and the log.
pub fn replay<P: Codec>(state: &P, recovered: Recovered) -> Result<P::Disk, String> {
    let mut disk = recovered.snapshot.map_or_else(|| Ok(state.format()), |it| P::decode_disk(&it))?;
    for record in recovered.records {
        for write in P::decode_writes(&record)? {
            disk.apply(write);
        }
    }
    Ok(disk)
}
