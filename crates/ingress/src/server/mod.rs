//! Accepts connections and serves HTTP on them. Each thread has connections of its own to clients and endpoints, which avoids
//! contention.

mod client;
mod connection;
mod handover;
mod lenient;
mod listeners;
mod shutdown;
mod thread;
mod tls;

pub(crate) use client::Client;
pub use handover::dismiss;
pub(crate) use handover::{Successor, take_over};
pub(crate) use listeners::{Listener, Listeners};
pub(crate) use shutdown::{Notice, Shutdown};
pub(crate) use thread::Threads;
pub(crate) use tls::Session;
