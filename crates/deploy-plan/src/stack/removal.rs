//! The plan of a stack's removal. Volumes stay unless the user has asked for them, and the scope allows it.

use skep_api::{
    Kind, PersistentVolume, PersistentVolumeClaim, ReclaimPolicy, StorageClass,
    stack::{DOCKER_VOLUME, MOUNT_PATH, SERVICE},
};

use super::{CONTENT, NETWORK, WORKLOADS, is_home, is_home_of, is_used_by, words};
use crate::{Action, Consent, Item, Live, Options, Plan, Stage, Step};

/// `live` has the stack's objects, its one-off pods, and the PersistentVolumes of its claims.
pub(crate) fn plan(stack: &str, live: &Live, options: &Options) -> Plan {
    let own = || live.objects.iter().filter(|item| item.is_in(stack));
    let runners = own().filter(|item| item.is_any(&WORKLOADS) || item.id.kind == Kind::Pod);
    let (kept, ended): (Vec<&Item>, Vec<&Item>) = runners.partition(|item| options.scope.leaves(item));
    let is_free = |item: &&Item| !kept.iter().any(|workload| is_used_by(item, workload));
    let delete = |old| Step::on(Stage::Cleanup, Action::Delete, old);

    let mut plan = Plan::default();
    plan.together(
        ended
            .iter()
            .map(|old| Step::on(Stage::Predecessors, Action::Stop, old)),
    );
    let supporting = own().filter(|item| item.is_any(&NETWORK) || item.is_any(&CONTENT));
    plan.together(supporting.filter(is_free).map(delete));
    plan.together(
        own()
            .filter(|item| item.is_network_definition() && kept.is_empty())
            .map(delete),
    );
    plan.together(kept.iter().map(|old| {
        Step::on(Stage::Cleanup, Action::Keep, old).with(
            Action::Keep,
            "its profile is not enabled, or the files do not have it",
        )
    }));

    let claims = own().filter(|item| item.id.kind == Kind::PersistentVolumeClaim);
    let is_allowed = |claim: &Item| {
        let named = options.scope.volumes.as_ref();
        let anonymous_of = claim.annotation(MOUNT_PATH).and(claim.label(SERVICE));
        named.is_none_or(|named| named.contains(&claim.id.name))
            || anonymous_of.is_some_and(|service| !options.scope.untouched.contains(service))
            || is_home_of(claim, ended.iter().copied())
    };
    let (erased, spared): (Vec<&Item>, Vec<&Item>) =
        claims.partition(|claim| options.pruning.delete_claims && is_allowed(claim) && is_free(claim));
    plan.together(erased.iter().map(|claim| Step {
        erases: Vec::from_iter(erases_data(claim, live).then(|| "its data".to_owned())),
        ..Step::on(Stage::Volumes, Action::Delete, claim)
    }));
    for kind in [Kind::PersistentVolume, Kind::StorageClass] {
        let due = live.objects.iter().filter(|item| {
            let goes = options.scope.volumes.is_none() && kept.is_empty()
                || erased.iter().any(|claim| backs(item, claim, live));
            options.pruning.delete_claims && item.id.kind == kind && goes && is_removable(stack, item, live)
        });
        plan.together(due.map(|old| Step::on(Stage::Volumes, Action::Delete, old)));
    }
    plan.together(spared.into_iter().map(|claim| {
        let verb = if claim.annotation(DOCKER_VOLUME).is_some() {
            "removes"
        } else {
            "erases"
        };
        let reason = format!("`skep stack down --volumes {stack}` {verb} it");
        Step {
            awaits: (!options.pruning.delete_claims).then_some(Consent::DeleteClaims),
            ..Step::on(Stage::Volumes, Action::Keep, claim).with(Action::Keep, reason)
        }
    }));
    words::mark_minor_steps(&mut plan, &live.objects);
    plan
}

/// True for the class of a claim, and for the PersistentVolumes of that class or that claim.
fn backs(item: &Item, claim: &Item, live: &Live) -> bool {
    let Some(PersistentVolumeClaim { spec, .. }) = claim.get() else {
        return false;
    };
    match item.get::<PersistentVolume>() {
        Some(volume) => {
            item.id.name == spec.volume_name
                || class_named(&volume.spec.storage_class_name, live)
                    .is_some_and(|class| class.metadata.name == spec.class())
        }
        None => item.id.name == spec.class(),
    }
}

/// The stack's own classes and volumes, and the objects that stand for adopted Docker volumes. Deleting those leaves the data.
fn is_removable(stack: &str, item: &Item, live: &Live) -> bool {
    let class = item
        .get::<PersistentVolume>()
        .and_then(|volume| class_named(&volume.spec.storage_class_name, live));
    item.is_in(stack) || class.is_some_and(|class| class.reclaim_policy == Some(ReclaimPolicy::Retain))
}

fn class_named<'a>(name: &str, live: &'a Live) -> Option<&'a StorageClass> {
    let mut classes = live.objects.iter().filter_map(Item::get::<StorageClass>);
    classes.find(|class| class.metadata.name == name)
}

/// True unless the claim is a home, or its volume retains the data. Without a readable volume, the stack's own class decides.
fn erases_data(claim: &Item, live: &Live) -> bool {
    let Some(PersistentVolumeClaim { spec, .. }) = claim.get().filter(|_| !is_home(claim, &live.objects))
    else {
        return false;
    };
    let mut volumes = live.objects.iter().filter_map(Item::get::<PersistentVolume>);
    match volumes.find(|volume| volume.metadata.name == spec.volume_name) {
        Some(volume) => volume.spec.persistent_volume_reclaim_policy != ReclaimPolicy::Retain,
        None => class_named(spec.class(), live)
            .is_none_or(|class| class.reclaim_policy != Some(ReclaimPolicy::Retain)),
    }
}
