//! The replicated state machine: the cluster state as a value, without I/O, clock or randomness.
//!
//! [`State::apply`] applies one [`Entry`] of the log and is the only way to change a [`State`]. The state is persistent
//! (immutable and shared): a clone is cheap and serves a reader as a consistent snapshot.

mod agreed;
mod apply;
mod change;
mod claims;
mod compact;
mod copies;
mod custom;
mod families;
mod format;
mod handover;
mod history;
mod hosts;
mod indexes;
mod json_len;
mod msgpack;
mod quotas;
mod requests;
mod rules;
mod selection;
mod senders;
mod shrink;
mod snapshot;
mod state;
mod storage;
mod table;
mod tallies;
mod weight;

pub use agreed::Agreed;
pub use change::{
    Applied, Change, DeleteOptions, Effect, Entry, Outcome, Precondition, Propagation, Refusal, Sent, Verb,
};
pub use claims::Claim;
pub use copies::fold_copies;
pub use format::{Format, TooNew};
pub use handover::Handover;
pub use history::{Compacted, HISTORY_EVENTS_MAX, HISTORY_WEIGHT_MAX, StateEvent};
pub use msgpack::DecodeError;
pub use requests::{ANSWERS_MAX, ANSWERS_WEIGHT_MAX, REQUESTS_MAX};
pub use rules::{FOREGROUND_FINALIZER, ORPHAN_FINALIZER};
pub use senders::{SENDERS_MAX, SENT_MAX};
pub use snapshot::{Record, Restore, RestoreError};
pub use state::State;
pub use tallies::{PodCounts, PodGroup};
