//! The life of a claim: binding, status, expansion, and protection while pods use it.

use skep_admission::well_known::CLAIM_PROTECTION;
use skep_api::{
    ClaimPhase, Condition, ConditionStatus, Kind, Node, ObjectKey, PersistentVolume, PersistentVolumeClaim,
    PersistentVolumeClaimStatus, Pod, Resource, STORAGE, Time, VolumeData, VolumeSnapshot, well_known,
};
use skep_state::{Change, State, StateEvent};

use super::{
    attributes_class,
    binding::{BIND_COMPLETED, Candidates, mark},
    copies, csi, external, has_finalizer, is_node_change,
    placement::stranded,
    transaction, volume, with_finalizer, without_finalizer,
};
use crate::{
    Context, Controller, EventNote, Reconciled,
    pods::{status_change, versions},
};

const FIRST_CONSUMER: &str = "WaitForFirstConsumer";

const EXTERNAL: &str = "ExternalProvisioning";

const FAILED_BINDING: &str = "FailedBinding";

const NAME: &str = "persistentvolume-binder";

/// Binds claims and keeps their status.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClaimController;

/// The next step for a claim. Reasons and messages go into its condition `Waiting`.
enum Step {
    Done,
    Write(Change),
    /// An ordinary wait.
    Wait(&'static str, String),
    /// A wait that needs a person; also a warning event.
    Stuck(&'static str, String),
}

impl Controller for ClaimController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::PersistentVolumeClaim)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let unbound = || state.unbound_claims().map(Resource::key);
        if let Some((before, after)) = versions::<Pod>(event) {
            let stage = |pod: &Pod| (pod.spec.node_name.is_empty(), pod.status.conditions.is_empty());
            let moved = before.map(stage) != after.map(stage);
            return after
                .or(before)
                .filter(|_| moved)
                .into_iter()
                .flat_map(Pod::claims)
                .collect();
        }
        if let Some((before, after)) = versions::<PersistentVolume>(event) {
            let both = || before.into_iter().chain(after);
            let mut keys: Vec<_> = both()
                .filter_map(PersistentVolume::holder)
                .map(|(_, key)| key)
                .collect();
            if both().any(PersistentVolume::is_unclaimed) {
                keys.extend(unbound());
            }
            return keys;
        }
        let copied = versions::<VolumeSnapshot>(event).and_then(|(before, after)| after.or(before));
        let copied = copied.map(|one| {
            ObjectKey::new(
                &event.key.namespace,
                &one.spec.source.persistent_volume_claim_name,
            )
        });
        match event.kind {
            Kind::PersistentVolumeClaim | Kind::VolumeSnapshot => state
                .claims_copying(&event.key)
                .map(Resource::key)
                .chain([(*event.key).clone()])
                .chain(copied)
                .collect(),
            Kind::StorageClass | Kind::CSIDriver | Kind::CSIStorageCapacity => unbound().collect(),
            Kind::Node if is_node_change(event) => {
                let holders = state
                    .volumes_on(&event.key.name)
                    .filter_map(PersistentVolume::holder);
                holders.map(|(_, key)| key).chain(unbound()).collect()
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .list::<PersistentVolumeClaim>(None)
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(claim) = ctx.state.get::<PersistentVolumeClaim>(key) else {
            return result;
        };
        let volume = ctx.state.volume_of(claim);
        // A claim that has given up its volume is `Pending` before it gets another: clients take `Bound` to mean that its data is there.
        if claim.spec.volume_name.is_empty() && claim.status.phase == ClaimPhase::Bound {
            let status = status(claim, None);
            result.changes.push(status_change(PersistentVolumeClaim {
                status,
                ..claim.clone()
            }));
            return result;
        }
        let step = match volume {
            _ if claim.metadata.is_deleting() => deleted(ctx.state, claim, volume, ctx.now),
            Some(volume) => bound(ctx.state, claim, volume),
            None => unbound(ctx.state, claim),
        };
        // The scheduler binds the claim of a new pod in this pass, on condition that the claim has not changed.
        let is_new = |pod: &Pod| {
            pod.spec.node_name.is_empty()
                && pod.status.conditions.is_empty()
                && pod.spec.other_scheduler().is_none()
        };
        if matches!(step, Step::Wait(FIRST_CONSUMER, _)) && ctx.state.pods_claiming(key).any(is_new) {
            return result;
        }
        let mut status = status(claim, volume);
        if let Some(volume) = volume.filter(|volume| volume.external().is_some()) {
            csi::expansion::report_failure(&mut status, claim, volume, ctx.now);
        }
        let note = event(claim, &step, status.phase);
        result
            .events
            .extend(note.filter(|note| claim.waits_for() != Some(&note.message)));
        match step {
            Step::Write(change) => {
                result.changes.push(change);
                return result;
            }
            Step::Wait(reason, message) | Step::Stuck(reason, message) => {
                status.conditions.push(Condition::new(
                    PersistentVolumeClaim::WAITING,
                    ConditionStatus::True,
                    reason,
                    message,
                ));
            }
            Step::Done => {}
        }
        if status != claim.status {
            result.changes.push(status_change(PersistentVolumeClaim {
                status,
                ..claim.clone()
            }));
        }
        result
    }
}

/// The event of a wait, with the reason and the source that it has in Kubernetes.
fn event(claim: &PersistentVolumeClaim, step: &Step, phase: ClaimPhase) -> Option<EventNote> {
    let needs_provisioning = claim.spec.volume_name.is_empty() && !claim.spec.class().is_empty();
    let (reason, message) = match step {
        Step::Stuck(FAILED_BINDING, message) if phase == ClaimPhase::Lost => ("ClaimLost", message),
        Step::Stuck(FAILED_BINDING, message) if needs_provisioning => ("ProvisioningFailed", message),
        Step::Stuck(reason, message) => (*reason, message),
        Step::Wait(reason @ (EXTERNAL | FIRST_CONSUMER), message) => {
            return Some(EventNote::normal(claim, volume::NAME, reason, message));
        }
        _ => return None,
    };
    Some(EventNote::warning(claim, volume::NAME, reason, message))
}

fn status(claim: &PersistentVolumeClaim, volume: Option<&PersistentVolume>) -> PersistentVolumeClaimStatus {
    let mut status = PersistentVolumeClaimStatus {
        conditions: claim.status.conditions.clone(),
        allocated_resources: claim.status.allocated_resources.clone(),
        allocated_resource_statuses: claim.status.allocated_resource_statuses.clone(),
        current_volume_attributes_class_name: attributes_class::current(claim, volume),
        modify_volume_status: claim.status.modify_volume_status.clone(),
        ..PersistentVolumeClaimStatus::default()
    };
    status
        .conditions
        .retain(|condition| condition.r#type != PersistentVolumeClaim::WAITING);
    match volume {
        Some(volume) if volume.is_usable() => {
            status.phase = ClaimPhase::Bound;
            status.access_modes.clone_from(&volume.spec.access_modes);
            status.capacity.insert(STORAGE.to_owned(), volume.provided_size());
            if volume.external().is_some() {
                csi::expansion::follow(&mut status, claim, volume);
            }
        }
        None if claim.status.phase != ClaimPhase::Pending && !claim.spec.volume_name.is_empty() => {
            status.phase = ClaimPhase::Lost;
        }
        _ => {}
    }
    status
}

fn unbound(state: &State, claim: &PersistentVolumeClaim) -> Step {
    let candidates = Candidates::of(state, claim);
    if let Some(class) = candidates.external().filter(|_| !candidates.waits_for_pod()) {
        let node = candidates.selected_node().map(|node| node.metadata.name.as_str());
        let message = format!(
            "the provisioner {} of class {} has yet to create its volume: run it, or create one by hand",
            class.served_by(),
            class.metadata.name
        );
        return external::request(claim, class, node).map_or(Step::Wait(EXTERNAL, message), Step::Write);
    }
    if candidates.awaits_restore() {
        let message =
            "`skep backup restore` has yet to fill a volume for it; if that has been interrupted, repeat it";
        return Step::Wait("Restoring", message.to_owned());
    }
    let step = if candidates.waits_for_pod() {
        let message = "its volume is chosen when the first pod that uses it is scheduled";
        candidates
            .nodes()
            .map(|_| Step::Wait(FIRST_CONSUMER, message.to_owned()))
    } else if claim.is_moving() && claim.spec.volume_name.is_empty() {
        moved(&candidates, claim).map(Step::Write)
    } else if let Some(node) = candidates
        .selected_node()
        .filter(|_| claim.spec.volume_name.is_empty())
    {
        candidates.bind_on(node, &mut Vec::new()).map(Step::Write)
    } else {
        candidates.bind_anywhere().map(Step::Write)
    };
    step.unwrap_or_else(|why| Step::Stuck(FAILED_BINDING, why))
}

/// The new volume of a move goes to the requested node, and no other. Without one, the pods follow it if they have to.
fn moved(candidates: &Candidates<'_>, claim: &PersistentVolumeClaim) -> Result<Change, String> {
    let selected = candidates.selected_node();
    let Some(requested) = claim.metadata.annotations.get(well_known::SELECTED_NODE) else {
        let beside_pods = selected.and_then(|node| candidates.bind_on(node, &mut Vec::new()).ok());
        return beside_pods.map_or_else(|| candidates.bind_anywhere(), Ok);
    };
    let node = selected.filter(|node| node.metadata.name == *requested);
    let node = node.ok_or_else(|| {
        format!("there is no ready node {requested}: give the move up with `skep volume move --undo`")
    })?;
    candidates.bind_on(node, &mut Vec::new())
}

fn bound(state: &State, claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Step {
    if !has_finalizer(claim, CLAIM_PROTECTION) || !claim.metadata.annotations.contains_key(BIND_COMPLETED) {
        let mut claim = with_finalizer(claim, CLAIM_PROTECTION);
        mark(&mut claim.metadata, BIND_COMPLETED);
        return Step::Write(Change::update(claim));
    }
    let Some(manager) = volume.manager() else {
        let failure = csi::expansion::failure(claim, volume);
        return failure.map_or(Step::Done, |error| {
            Step::Stuck("VolumeResizeFailed", error.to_owned())
        });
    };
    let is_gone = state.get::<Node>(&ObjectKey::cluster(manager)).is_none();
    if is_gone && volume.home().is_some() && volume.status.data == VolumeData::Pending {
        return Step::Write(start_over(claim, volume));
    }
    // A growth that failed may be taken back as far as it has not happened.
    let size = claim.spec.size().max(volume.status.capacity.unwrap_or_default());
    if size != volume.size() {
        let mut resized = volume.clone();
        resized.spec.capacity.insert(STORAGE.to_owned(), size);
        return Step::Write(Change::update(resized));
    }
    if let Some(why) = stranded(state, claim, volume) {
        return Step::Stuck("NodeLost", why);
    }
    let degraded = copies::degraded(state, volume);
    match (
        progress(claim, volume, manager),
        degraded.filter(|_| volume.is_usable()),
    ) {
        (Step::Done | Step::Wait(..), Some((true, why))) => Step::Stuck("Degraded", why),
        (Step::Done | Step::Wait(..), Some((false, why))) => Step::Wait("Degraded", why),
        (step, _) => step,
    }
}

fn progress(claim: &PersistentVolumeClaim, volume: &PersistentVolume, node: &str) -> Step {
    if !volume.status.error.is_empty() {
        Step::Stuck("VolumeFailed", format!("node {node}: {}", volume.status.error))
    } else if !volume.is_usable() && claim.is_moving() {
        Step::Wait(
            "Restoring",
            format!(
                "it is being moved to node {node}; if `skep volume move` has been interrupted, repeat it or pass --undo"
            ),
        )
    } else if !volume.is_usable() && volume.metadata.annotations.contains_key(well_known::FROM_BACKUP) {
        Step::Wait(
            "Restoring",
            format!("`skep volume restore` has yet to send node {node} the whole backup"),
        )
    } else if !volume.is_usable() {
        Step::Wait("Provisioning", format!("node {node} is provisioning its volume"))
    } else if volume.provided_size() < volume.size() {
        Step::Wait(
            "Resizing",
            format!("node {node} is expanding its volume to {}", volume.size()),
        )
    } else {
        Step::Done
    }
}

/// The chosen node has left before it provisioned anything.
fn start_over(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Change {
    let mut claim = claim.clone();
    claim.spec.volume_name.clear();
    transaction([volume::remove(volume), Change::update(claim)])
}

fn deleted(
    state: &State,
    claim: &PersistentVolumeClaim,
    volume: Option<&PersistentVolume>,
    now: Time,
) -> Step {
    if !has_finalizer(claim, CLAIM_PROTECTION) {
        return Step::Done;
    }
    if let Some(pod) = state
        .pods_claiming(&claim.key())
        .find(|pod| !pod.spec.node_name.is_empty())
    {
        return Step::Wait(
            "InUse",
            format!("it is deleted once pod {} is gone", pod.metadata.name),
        );
    }
    if let Some(snapshot) = csi::snapshot::pending(state, claim) {
        return Step::Wait(
            "InUse",
            format!(
                "it is deleted once snapshot {} is taken or deleted",
                snapshot.metadata.name
            ),
        );
    }
    Step::Write(transaction(
        volume
            .map(|volume| volume::reclaim(volume, now))
            .into_iter()
            .chain([without_finalizer(claim, CLAIM_PROTECTION)]),
    ))
}
