//! The session with the server: reports up, assignments down, and the streams to pods that it requests.

mod attach;
mod blob;
mod client;
mod connect;
mod copy;
mod dispatch;
mod exec;
mod generation;
mod image;
mod logs;
mod ping;
mod port_forward;
pub(crate) mod probe;
mod process;
mod reconnect;
mod tunnel;
mod volume;

pub(crate) use client::{Handles, Session};
pub(crate) use tunnel::TunnelHandles;
