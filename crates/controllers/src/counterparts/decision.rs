//! Decides who does the work of a program.

use skep_api::{Counterpart, Kind};
use skep_state::{Handover, State};

use super::installation::Installation;

/// The handover that the state calls for.
pub(super) fn decide(state: &State, program: Counterpart) -> Handover {
    let present = state.handover(program);
    let is_first = state.handover_record().is_none();
    let to = |one: Installation<'_>| Handover::To(one.workload.kind(), one.workload.key());
    let mut installed = Installation::all(state, program).filter(|one| one.serves_cluster(program));
    match present {
        // A program that is down keeps its work, also without its rights.
        Handover::To(kind, ref key) if Installation::named(state, kind, key).is_some() => present,
        Handover::Never | Handover::Always if !is_first => present,
        // An upgrade changes nobody's work. The program may run under a name that skep does not know.
        Handover::Always => installed.next().map_or(Handover::Always, to),
        Handover::Never if is_on_standby(state, program) => Handover::Never,
        _ => installed
            .find(|one| one.has_started())
            .map_or(Handover::NotYet, to),
    }
}

/// True for a program that an earlier release has refused its Lease.
fn is_on_standby(state: &State, program: Counterpart) -> bool {
    let mut leases = state.objects(Kind::Lease, None);
    Installation::all(state, program).any(|one| one.elects_leader(program))
        && !leases.any(|lease| Some(lease.meta().name.as_str()) == program.lease())
}
