//! Secrets that the cluster generates: from sources outside it, and from sealed manifests.
//!
//! [`Sources`] and [`KeyRing`] produce [`Data`], [`secret_change`] turns it into a write, and [`Schedule`] says which object is
//! due. The leader connects them. Errors end up in statuses and events, so none of them contains a secret value.

mod aws;
mod content;
mod directory;
mod hex;
mod key_ring;
pub mod operators;
mod program;
mod schedule;
mod sealing;
mod sources;
mod target;
mod template;
mod vault;

pub use key_ring::KeyRing;
pub use schedule::Schedule;
pub use sealing::{PrivateKey, PublicKey, SealingError};
pub use sources::{LocalSources, SourceError, Sources};
pub use target::{TargetError, secret_change};
pub use vault::Transport;

/// The values of a Secret by key.
pub type Data = std::collections::BTreeMap<String, Vec<u8>>;
