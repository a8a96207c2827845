//! Creates a VolumeAttachment for each volume that the pods of a node need, and deletes it once the node has let the volume go.
//!
//! An agent stages a volume only while it is attached and in the node's `volumesInUse`, and an attachment is deleted only on
//! condition that the node has not changed. Time never detaches a volume: a silent node may still write to it.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::json;
use skep_api::{
    AccessMode, AttachedVolume, CsiVolumeSource, Kind, Node, ObjectKey, ObjectMeta, PersistentVolume, Pod,
    csi::{self, Attachment},
};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use super::{custom, driver_spec};
use crate::{
    Context, Controller, EventNote, Reconciled,
    node::out_of_service,
    pods::{status_change, versions},
    storage::transaction,
};

const NAME: &str = "attachdetach-controller";

/// Its keys are the names of nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AttachmentController;

/// A volume that has to be attached for a pod.
struct Need<'a> {
    pod: &'a Pod,
    claim: ObjectKey,
    volume: &'a PersistentVolume,
    source: Cow<'a, CsiVolumeSource>,
}

impl Controller for AttachmentController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let nodes = if let Some((before, after)) = versions::<Pod>(event) {
            let is_mounting = |pod: &&Pod| !pod.spec.node_name.is_empty() && !pod.is_terminal();
            match (before.filter(is_mounting), after.filter(is_mounting)) {
                (Some(old), Some(new)) if old.metadata.uid == new.metadata.uid => Vec::new(),
                (old, new) => old
                    .into_iter()
                    .chain(new)
                    .flat_map(|pod| affected(state, pod))
                    .collect(),
            }
        } else if let Some((before, after)) = versions::<Node>(event) {
            let facts = |node: &Node| {
                let status = &node.status;
                (
                    status.volumes_in_use.clone(),
                    status.volumes_attached.clone(),
                    out_of_service::is_declared(node),
                )
            };
            let matters = before.map_or_default(facts) != after.map_or_default(facts);
            Vec::from_iter(matters.then(|| event.key.name.clone()))
        } else {
            match event.kind {
                Kind::CSIDriver => return self.all(state),
                Kind::PersistentVolume => users(state, &event.key.name),
                Kind::PersistentVolumeClaim => {
                    let volume = state.get(&event.key).and_then(|claim| state.volume_of(claim));
                    volume.map_or_default(|volume| users(state, &volume.metadata.name))
                }
                Kind::VolumeAttachment => {
                    let versions = event
                        .before
                        .iter()
                        .chain(&event.after)
                        .filter_map(|one| Attachment::of(one));
                    let waiting = versions
                        .clone()
                        .filter(|_| event.after.is_none())
                        .flat_map(|one| waiting_for(state, one));
                    waiting.chain(versions.map(Attachment::node)).collect()
                }
                _ => Vec::new(),
            }
        };
        nodes.into_iter().map(ObjectKey::cluster).collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let attached = state
            .objects(Kind::VolumeAttachment, None)
            .map(|one| Attachment(one).node());
        let volumes = state.list::<PersistentVolume>(None);
        let using = volumes.flat_map(|volume| users(state, &volume.metadata.name));
        BTreeSet::from_iter(attached.chain(using))
            .into_iter()
            .map(ObjectKey::cluster)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let state = ctx.state;
        let mut result = Reconciled::default();
        let pods = state.pods_on(&key.name).filter(|pod| !pod.is_terminal());
        let needs = pods.flat_map(|pod| needs(state, pod));
        let needs = needs.filter(|need| driver_spec(state, &need.source.driver).attach_required);
        let needs = BTreeMap::from_iter(needs.map(|need| (need.source.attachment(&key.name), need)));
        for (name, need) in needs
            .iter()
            .filter(|(name, _)| state.object(Kind::VolumeAttachment, name).is_none())
        {
            if let Some(why) = need.obstacle(state) {
                result
                    .events
                    .push(EventNote::warning(need.pod, NAME, "FailedAttachVolume", why));
            } else {
                result.changes.push(need.attach(name));
            }
        }
        result.changes.extend(detach(state, key, &needs));
        result
    }
}

impl Need<'_> {
    /// Why a volume for one node cannot be attached to this one now.
    fn obstacle(&self, state: &State) -> Option<String> {
        if is_shared(self.volume) {
            return None;
        }
        let name = &self.volume.metadata.name;
        let node = &self.pod.spec.node_name;
        let attached = state
            .attachments_of(&self.source.unique_name())
            .map(Attachment::node)
            .find(|other| other != node);
        // Of two nodes that ask in one pass, that of the first pod gets the volume.
        let first = state
            .pods_mounting(&self.claim)
            .next()
            .map(|pod| pod.spec.node_name.clone());
        let other = attached.or(first.filter(|other| other != node))?;
        Some(format!(
            "Multi-Attach error for volume \"{name}\": it is for one node, and node {other} has it{}",
            out_of_service::remedy(state, &other)
        ))
    }

    fn attach(&self, key: &ObjectKey) -> Change {
        let metadata = ObjectMeta {
            name: key.name.clone(),
            annotations: [(Attachment::VOLUME.to_owned(), self.source.unique_name())].into(),
            ..ObjectMeta::default()
        };
        let spec = json!({
            "attacher": self.source.driver,
            "nodeName": self.pod.spec.node_name,
            "source": { "persistentVolumeName": self.volume.metadata.name },
        });
        Change::create(custom(
            Kind::VolumeAttachment,
            metadata,
            json!({ "spec": spec, "status": { "attached": false } }),
        ))
    }
}

/// Deletes the attachments that are neither needed nor in use, and keeps the node's `volumesAttached`.
fn detach(state: &State, key: &ObjectKey, needs: &BTreeMap<ObjectKey, Need<'_>>) -> Option<Change> {
    let node = state.get::<Node>(key);
    let in_use = node.filter(|node| !out_of_service::is_declared(node));
    let in_use = BTreeSet::from_iter(
        in_use
            .iter()
            .flat_map(|node| &node.status.volumes_in_use)
            .map(String::as_str),
    );
    let mut changes = Vec::new();
    let mut attached = Vec::new();
    for one in state
        .attachments_on(&key.name)
        .filter(|one| !one.0.meta().is_deleting())
    {
        let Some(name) = one.unique_name() else { continue };
        if !needs.contains_key(&one.0.key()) && !in_use.contains(name) {
            changes.push(Change::delete(one.0, DeleteOptions::default()));
        } else if one.status().attached {
            attached.push(AttachedVolume {
                name: name.to_owned(),
                device_path: String::new(),
            });
        }
    }
    if let Some(stored) = node {
        let mut node = stored.clone();
        node.status
            .volumes_attached
            .retain(|one| !one.name.starts_with(csi::UNIQUE_PREFIX));
        node.status.volumes_attached.extend(attached);
        if !changes.is_empty() || node != *stored {
            changes.push(status_change(node));
        }
    }
    (!changes.is_empty()).then(|| transaction(changes))
}

fn needs<'a>(state: &'a State, pod: &'a Pod) -> impl Iterator<Item = Need<'a>> {
    pod.claims().filter_map(move |claim| {
        let volume = state.volume_of(state.get(&claim)?)?;
        Some(Need {
            pod,
            claim,
            volume,
            source: volume.external()?,
        })
    })
}

/// The node of a pod with CSI volumes, and the nodes that may wait for one of them.
fn affected(state: &State, pod: &Pod) -> Vec<String> {
    let exclusive = needs(state, pod).filter(|need| !is_shared(need.volume));
    let mut nodes = Vec::from_iter(exclusive.flat_map(|need| users(state, &need.volume.metadata.name)));
    // The claim may have gone in the same entry as the pod.
    let has_any =
        needs(state, pod).next().is_some() || state.attachments_on(&pod.spec.node_name).next().is_some();
    nodes.extend((has_any && pod.needs_storage_drivers()).then(|| pod.spec.node_name.clone()));
    nodes
}

/// The nodes that need the volume of an attachment. Several persistent volumes may stand for it.
fn waiting_for(state: &State, attachment: Attachment<'_>) -> Vec<String> {
    let name = attachment.unique_name().unwrap_or_default();
    let is_it = |source: Cow<'_, CsiVolumeSource>| {
        name.ends_with(&source.volume_handle) && source.unique_name() == name
    };
    let volumes = state
        .list::<PersistentVolume>(None)
        .filter(|volume| volume.external().is_some_and(is_it));
    volumes
        .flat_map(|volume| users(state, &volume.metadata.name))
        .collect()
}

/// The nodes whose pods need the volume, if it is one of a CSI driver.
fn users(state: &State, volume: &str) -> Vec<String> {
    let volume = state.get::<PersistentVolume>(&ObjectKey::cluster(volume));
    let claim = volume
        .filter(|volume| volume.external().is_some())
        .and_then(PersistentVolume::holder);
    let pods = claim.into_iter().flat_map(|(_, key)| state.pods_mounting(&key));
    pods.map(|pod| pod.spec.node_name.clone()).collect()
}

fn is_shared(volume: &PersistentVolume) -> bool {
    let mut modes = volume.spec.access_modes.iter();
    modes.any(|mode| matches!(mode, AccessMode::ReadWriteMany | AccessMode::ReadOnlyMany))
}
