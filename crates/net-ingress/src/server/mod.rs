//! Accepts connections and serves HTTP on them. Each thread has connections of its own to clients and endpoints, which avoids
//! contention.

mod client;
mod connection;
mod gateway;
mod gateway_sockets;
mod handover;
mod lenient;
mod listeners;
mod predecessor;
mod shutdown;
mod thread;
mod tls;

pub(crate) use client::Client;
pub(crate) use connection::serve_http1;
pub(crate) use gateway_sockets::GatewaySockets;
pub use handover::dismiss;
pub(crate) use handover::{Successor, take_over};
pub(crate) use listeners::{Listener, Listeners, Role};
pub use predecessor::kill_predecessor;
pub(crate) use shutdown::{Notice, Shutdown};
pub(crate) use thread::Threads;
pub(crate) use tls::Session;
