//! Stores on a simulated network: in real time for the tests of the store, and in simulated time for the simulator.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod files;
mod host;
mod net;
mod servers;
mod wait;

pub use files::{copy, fast_directory};
pub use host::Image;
pub use net::{Alive, Impairments, Net};
pub use servers::{Running, Servers, member};
pub use wait::{TIMEOUT, wait_until};
