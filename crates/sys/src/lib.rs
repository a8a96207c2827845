//! The system utilities that every daemon needs, written once: [`mod@file`] replaces files atomically, [`Backoff`] spaces retries,
//! [`child`] runs a program with a deadline, and [`Locked`] takes mutexes. `clippy.toml` bans the raw calls elsewhere.

mod backoff;
mod boot;
pub mod child;
mod error;
pub mod file;
mod lock;
pub mod mountinfo;
pub mod noexec;
pub mod systemctl;
pub mod terminal;
mod token;

pub use token::random_token;

pub use backoff::Backoff;
pub use boot::boot_id;
pub use error::with_causes;
pub use lock::{Locked, RwLocked};
