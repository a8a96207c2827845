//! The part of SPDY/3.1 that Kubernetes' clients use: streams that the client opens, without flow control.

mod dictionary;
mod exec;
mod forward;
mod frame;
mod session;

pub use self::frame::{Decoder, Frame, FrameError};
pub(super) use self::{exec::exec, forward::forward};
