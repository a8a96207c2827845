//! What every daemon needs of the system, written once: [`mod@file`] replaces files atomically, [`Backoff`] spaces retries,
//! and [`Locked`] takes mutexes. `clippy.toml` bans the raw calls elsewhere.

mod backoff;
pub mod file;
mod lock;

pub use backoff::Backoff;
pub use lock::{Locked, RwLocked};
