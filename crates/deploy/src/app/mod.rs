//! Applications: the record that an installation leaves, and the commands that start from it.
//!
//! A release is recorded before its first object is written, and an object is listed before it is created. So whatever an
//! interrupted installation has left behind, the next one finds and prunes it.

mod account;
mod additions;
mod children;
mod comparison;
mod content;
mod corrections;
mod descendants;
mod draft;
mod drift;
mod history;
mod identity;
mod listing;
mod postponed;
mod project;
mod prune;
mod pulled;
mod record;
mod removal;
mod revisions;
mod stopped;
mod store;
mod texts;
mod unchanged;
mod verbs;

pub use self::{
    account::{account_name, binding_name},
    comparison::{differences, sync},
    content::{Content, check_patches, read_patches},
    draft::{Draft, check_is_not_pulled},
    drift::{Drift, drift, drop_bookkeeping},
    identity::{Origin, check_name},
    postponed::finish_pruning,
    project::StoredProject,
    prune::Pruning,
    pulled::{await_source, pull_now, roll_back_pulled},
    removal::{removal_text, remove},
    revisions::record_revisions,
    texts::Text,
    verbs::{Recovery, change_values, get, roll_back, site_variables},
};
pub(crate) use self::{
    drift::heal_chart,
    listing::entry,
    project::{Outline, StoredFile},
    prune::{Preview, Pruned, audit_pruning, preview_pruning, prune, prune_conflicting, stop_predecessors},
    record::{Record, forget, visible},
    revisions::{absorb, entries, entries_of_revision, is_absorbed},
    stopped::is_stopped,
    verbs::{recover, stack_content},
};
