//! The network stack of a host that runs an unchanged program: BSD sockets over IPv4, with TCP and UDP.
//!
//! A [`Stack`] is not a protocol, because its program is not data. The node that owns it passes in packets and
//! the time, and sends what [`Stack::take_packets`] returns. The program makes the system calls in `calls.rs`.
//! None of them blocks: they return [`Errno::WouldBlock`], and [`Stack::take_changed`] names the sockets
//! that have become ready since. Results and errors are those of Linux.
//!
//! Each stream is a [`tcp::Connection`](crate::tcp::Connection), so the invariants of that module hold for it.
//! `stream.rs` adds ports, delayed acknowledgments and Linux's timeouts.
//!
//! # Deviations
//! - Packets from a host to itself are delivered within the system call, and never reach the simulator.
//! - There is no send buffer: a write is limited by the peer's receive window.
//! - A port can be bound again at once, even if connections that used it still exist, except by the sockets of
//!   [`Stack::open_marked`].
//! - A listening socket tests its backlog only when a SYN arrives.
mod addresses;
mod calls;
mod packet;
mod socket;
mod stack;
mod stream;
#[cfg(test)]
mod tests;

pub use addresses::Addresses;
pub use packet::{Address, MAX_HOSTS, Packet, Route, address_of};
pub use socket::{Errno, Handle, Settings, Status, Transport, events};
pub use stack::Stack;
