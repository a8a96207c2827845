//! The `VOLUME`s of images in stacks. Only a node knows its images, so it creates a Docker volume for each and reports the paths.
//! Each then gets a claim: the service's, which admission mounts in its later pods, or else one that ends with the pod.

use std::collections::BTreeMap;

use skep_admission::plugins::image_volumes::lifetime;
use skep_api::{
    AccessMode, Condition, CsiVolumeSource, Kind, NodeSelector, ObjectKey, OwnerReference, PersistentVolume,
    PersistentVolumeClaim, PersistentVolumeSpec, Pod, Quantity, ReclaimPolicy, Resource, STORAGE,
    StorageDriver, VolumeNodeAffinity,
    stack::{self, IMAGE_VOLUMES, Lifetime, MOUNT_PATH, SERVICE, STACK},
    well_known::COPY_FROM_IMAGE,
};
use skep_state::{Change, State, StateEvent};

use super::{new_volume::managed, transaction};
use crate::{
    Context, Controller, EventNote, Reconciled, creation, event_note::reference, events, pods::versions,
};

const NAME: &str = "image-volume-controller";

/// The most volumes of one container that get a claim.
const PATHS_MAX: usize = 64;
/// Claims need a size. Docker's volumes have none, so this one is small enough for any quota.
const SIZE_BYTES: i64 = 1 << 20;

/// Creates a claim and a persistent volume for each image volume that a pod reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ImageVolumeController;

impl Controller for ImageVolumeController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Pod)
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match versions::<Pod>(event) {
            Some((before, Some(pod))) if report(pod).is_some() && before.and_then(report) != report(pod) => {
                vec![pod.key()]
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let pods = state.list::<Pod>(None);
        pods.filter(|pod| report(pod).is_some())
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let pod = ctx.state.get::<Pod>(key);
        let Some(pod) = pod.filter(|_| creation::is_open(ctx.state, &key.namespace)) else {
            return result;
        };
        for (container, paths) in reported(pod) {
            for path in paths.iter().take(PATHS_MAX) {
                match record(ctx.state, pod, &container, path) {
                    Ok(change) => result.changes.extend(change),
                    Err(why) => {
                        let message = format!("the data under {path} will not outlast this pod: {why}");
                        let note = EventNote::warning(pod, NAME, "FailedBinding", message);
                        result
                            .events
                            .extend(Some(note).filter(|note| !events::is_recorded(ctx.state, note)));
                        result.again_in = Some(creation::RETRY_AFTER);
                    }
                }
            }
        }
        if !result.changes.is_empty() {
            // Another pod may take the service's claim in the same pass.
            result.again_in = Some(creation::RETRY_AFTER);
        }
        result
    }
}

/// True if the pod has an image's volume of its service. A successor gets that only if it is created after this pod's end has begun.
pub(crate) fn holds_image_volume(state: &State, pod: &Pod) -> bool {
    let mut claims = pod
        .claims()
        .filter_map(|key| state.get::<PersistentVolumeClaim>(&key));
    claims.any(|claim| claim.metadata.annotations.contains_key(MOUNT_PATH))
        || reported(pod)
            .keys()
            .any(|container| lifetime(pod, container) == Lifetime::Stack)
}

fn report(pod: &Pod) -> Option<&str> {
    Condition::find(&pod.status.conditions, IMAGE_VOLUMES).map(|condition| condition.message.as_str())
}

/// The paths of the images' volumes that the node has created for the pod, by container.
fn reported(pod: &Pod) -> BTreeMap<String, Vec<String>> {
    let paths = report(pod).and_then(|text| serde_json::from_str(text).ok());
    paths.unwrap_or_default()
}

/// Creates the persistent volume and the claim for a Docker volume, unless that is done.
fn record(state: &State, pod: &Pod, container: &str, path: &str) -> Result<Option<Change>, String> {
    let name = stack::image_volume(&pod.metadata.uid, container, path);
    let lifetime = lifetime(pod, container);
    if lifetime == Lifetime::Run
        || state
            .get::<PersistentVolume>(&ObjectKey::cluster(&name))
            .is_some()
    {
        return Ok(None);
    }
    let mut claim = new_claim(pod, &name);
    let key = ObjectKey::new(&pod.metadata.namespace, stack::anonymous_claim(container, path));
    let meta = &mut claim.metadata;
    if lifetime == Lifetime::Stack && state.get::<PersistentVolumeClaim>(&key).is_none() {
        meta.name = key.name;
        meta.labels.insert(STACK.to_owned(), key.namespace);
        meta.labels.insert(SERVICE.to_owned(), container.to_owned());
        meta.annotations.insert(MOUNT_PATH.to_owned(), path.to_owned());
    } else {
        meta.owner_references.push(OwnerReference {
            block_owner_deletion: None,
            ..OwnerReference::controller_of(Kind::Pod, &pod.metadata)
        });
    }
    let volume = Change::create(new_volume(&claim, &pod.spec.node_name));
    Ok(Some(transaction([volume, creation::write_claim(state, claim)?])))
}

fn new_claim(pod: &Pod, volume: &str) -> PersistentVolumeClaim {
    let mut claim = PersistentVolumeClaim::default();
    let meta = &mut claim.metadata;
    let spec = &mut claim.spec;
    volume.clone_into(&mut meta.name);
    meta.namespace.clone_from(&pod.metadata.namespace);
    meta.annotations
        .insert(COPY_FROM_IMAGE.to_owned(), "true".to_owned());
    volume.clone_into(&mut spec.volume_name);
    spec.storage_class_name = Some(String::new());
    spec.access_modes = vec![AccessMode::ReadWriteOncePod];
    spec.resources
        .requests
        .insert(STORAGE.to_owned(), Quantity::from_bytes(SIZE_BYTES));
    claim
}

fn new_volume(claim: &PersistentVolumeClaim, node: &str) -> PersistentVolume {
    let name = claim.spec.volume_name.clone();
    let spec = PersistentVolumeSpec {
        capacity: [(STORAGE.to_owned(), claim.spec.size())].into(),
        access_modes: claim.spec.access_modes.clone(),
        persistent_volume_reclaim_policy: ReclaimPolicy::Delete,
        claim_ref: Some(reference(Kind::PersistentVolumeClaim, &claim.metadata)),
        node_affinity: Some(VolumeNodeAffinity {
            required: NodeSelector::of_names(vec![node.to_owned()]),
        }),
        csi: Some(CsiVolumeSource {
            driver: StorageDriver::Docker.name().to_owned(),
            volume_handle: name.clone(),
            ..CsiVolumeSource::default()
        }),
        ..PersistentVolumeSpec::default()
    };
    managed(name, spec, node, None)
}
