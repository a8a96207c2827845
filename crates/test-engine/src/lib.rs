//! A container engine in memory, for the tests of the agent and the simulator.
//!
//! By default, [`FakeRuntime`] answers at once, and containers run until a test ends them. The simulator adds latency
//! through a [`Connection`], and observes containers through [`Hooks`].

mod engine;
mod hooks;
mod pauses;
mod runtime;
mod state;

pub use engine::FakeRuntime;
pub use hooks::{Connection, Hooks, Request};
pub use state::Hang;
