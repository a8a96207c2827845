//! The sandbox: what a pod's containers share and lose together, namely the holder's namespaces and files in memory.
//!
//! The results of init containers are lost with it, so they run again in the next sandbox, as in Kubernetes.

use skep_agent_node::spec::needs_holder;

use super::{Desired, Observed, Run, restart::round};

/// The current sandbox: the holder's id, or the machine's boot id if the pod has no holder.
pub(crate) fn sandbox<'a>(desired: &Desired, observed: &'a Observed) -> &'a str {
    if needs_holder(&desired.pod) {
        observed.holder.as_ref().map_or("", |holder| &holder.id)
    } else {
        &observed.boot
    }
}

/// True if a run belongs to the current sandbox and round. Runs without this information, from older versions, do.
pub(super) fn is_present(desired: &Desired, observed: &Observed, run: &Run) -> bool {
    (run.sandbox.is_empty() || run.sandbox == sandbox(desired, observed))
        && run.round >= round(desired, observed)
}

/// True if the run's sandbox was lost in a reboot, or while no agent watched it.
pub(super) fn was_cut_off(desired: &Desired, observed: &Observed, run: &Run) -> bool {
    !is_present(desired, observed, run) && (run.ended_unseen || !needs_holder(&desired.pod))
}
