//! Applications: the record that an installation leaves, and the commands that start from it.
//!
//! A release is recorded before its first object is written, and an object is listed before it is created. So whatever an
//! interrupted installation has left behind, the next one finds and prunes it.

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
mod postponed;
mod project;
mod prune;
mod pulled;
mod record;
mod removal;
mod revisions;
mod saved_data;
mod stopped;
mod store;
mod texts;
mod unchanged;
mod verbs;

pub(crate) use skep_deploy_plan::entry;
pub use skep_deploy_plan::{
    Pruning,
    account::{account_name, binding_name},
};

pub use self::{
    comparison::{differences, sync},
    content::{Content, check_patches, read_patches},
    draft::{Draft, check_is_not_pulled},
    drift::{Drift, drift, drop_bookkeeping},
    identity::{Origin, check_name},
    postponed::finish_pruning,
    project::StoredProject,
    pulled::{await_source, pull_now, roll_back_pulled},
    removal::{print_removal, remove},
    revisions::record_revisions,
    saved_data::SavedData,
    texts::Text,
    verbs::{Recovery, change_values, get, roll_back, rollback_target, site_variables},
};
pub(crate) use self::{
    drift::heal_chart,
    project::{Outline, StoredFile},
    prune::{
        Pruned, audit_pruning, deletions, plan_pruning, preview_children, prune, prune_conflicting,
        read_dropped, stop_predecessors,
    },
    record::{Record, forget, visible},
    revisions::{absorb, entries, entries_of_revision, is_absorbed},
    stopped::is_stopped,
    verbs::{recover, stack_content},
};
