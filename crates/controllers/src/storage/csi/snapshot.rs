//! VolumeSnapshotContents: a snapshot has one, which the snapshotter of its driver carries out.

use serde_json::json;
use skep_api::{
    Kind, Object, ObjectKey, ObjectMeta, ObjectReference, PersistentVolume, PersistentVolumeClaim, Quantity,
    ReclaimPolicy, Resource, StorageDriver, Time, VolumeSnapshot, VolumeSnapshotClass, VolumeSnapshotError,
    VolumeSnapshotStatus,
    csi::{self, part},
    names,
};
use skep_state::{Change, DeleteOptions, State};

use super::custom;
use crate::{
    event_note::reference,
    storage::{has_finalizer, transaction, with_finalizer, without_finalizer},
};

const DEFINITION: &str = "volumesnapshotcontents.snapshot.storage.k8s.io";

/// Finalizer of a snapshot: the deletion policy has not been applied to its data.
pub(in crate::storage) const PROTECTION: &str =
    "snapshot.storage.kubernetes.io/volumesnapshot-bound-protection";

/// Finalizer of a content, which the snapshotter removes once it has applied the deletion policy.
pub(in crate::storage) const CONTENT_PROTECTION: &str =
    "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection";

/// Annotation of a content: without it, the snapshotter does not act on a deletion.
pub(in crate::storage) const BEING_DELETED: &str =
    "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted";

/// Finalizer with which a provisioner keeps a snapshot that it restores.
const BEING_RESTORED: &str = "provisioner.storage.kubernetes.io/volumesnapshot-as-source-protection";

/// The beginning of two parameters of a class, and of the content's annotations for them.
const SECRET: [&str; 2] = [
    "csi.storage.k8s.io/snapshotter-secret-",
    "snapshot.storage.kubernetes.io/deletion-secret-",
];

/// True for a content of one of skep's drivers.
pub(in crate::storage) fn is_own(content: &Object) -> bool {
    StorageDriver::named(&part::<String>(content, "spec.driver")).is_some()
}

pub(in crate::storage) fn content_kind(state: &State) -> Option<Kind> {
    state.catalog().defined_by(DEFINITION)
}

/// A new content for a snapshot of the volume with this name, which one of skep's drivers has.
pub(in crate::storage) fn own_content(
    state: &State,
    snapshot: &VolumeSnapshot,
    (volume, policy): (&str, ReclaimPolicy),
    status: Option<serde_json::Value>,
) -> Option<Object> {
    let metadata = ObjectMeta {
        name: content_name(snapshot),
        finalizers: vec![CONTENT_PROTECTION.to_owned()],
        ..ObjectMeta::default()
    };
    let class_name = &snapshot.spec.volume_snapshot_class_name;
    let class = state.get::<VolumeSnapshotClass>(&ObjectKey::cluster(class_name));
    let mut fields = json!({ "spec": {
        "deletionPolicy": policy,
        "driver": class.map_or(StorageDriver::Local.name(), |class| &class.driver),
        "source": { "volumeHandle": volume },
        "sourceVolumeMode": "Filesystem",
        "volumeSnapshotRef": reference(Kind::VolumeSnapshot, &snapshot.metadata),
    } });
    if class.is_some() {
        fields["spec"]["volumeSnapshotClassName"] = class_name.as_str().into();
    }
    if let Some(status) = status {
        fields["status"] = status;
    }
    Some(custom(content_kind(state)?, metadata, fields))
}

/// The snapshot that an object names, if it is a content.
pub(in crate::storage) fn holder(content: &Object) -> Option<ObjectKey> {
    let kind = content.kind();
    (kind.as_str() == "VolumeSnapshotContent" && kind.group() == Kind::VolumeSnapshot.group()).then(|| {
        let reference: ObjectReference = part(content, "spec.volumeSnapshotRef");
        ObjectKey::new(reference.namespace, reference.name)
    })
}

/// The content that belongs to the snapshot.
pub(in crate::storage) fn content_of<'a>(state: &'a State, snapshot: &VolumeSnapshot) -> Option<&'a Object> {
    named(state, snapshot)
        .filter(|content| part::<String>(content, "spec.volumeSnapshotRef.uid") == snapshot.metadata.uid)
}

/// A snapshot that the driver has yet to take of this claim.
pub(in crate::storage) fn pending<'a>(
    state: &'a State,
    claim: &'a PersistentVolumeClaim,
) -> Option<&'a VolumeSnapshot> {
    state
        .list::<VolumeSnapshot>(Some(&claim.metadata.namespace))
        .find(|one| {
            one.spec.source.persistent_volume_claim_name == claim.metadata.name
                && one.status.creation_time.is_none()
                && content_of(state, one).is_some_and(|content| !is_own(content))
        })
}

/// Asks the driver of the volume for a snapshot.
pub(in crate::storage) fn take(
    state: &State,
    snapshot: &VolumeSnapshot,
    volume: &PersistentVolume,
) -> Result<Change, String> {
    let source = volume.external().ok_or("its volume has no CSI driver")?;
    let kind = content_kind(state).ok_or_else(|| {
        format!(
            "snapshots of CSI drivers need all servers at format {}",
            csi::SINCE
        )
    })?;
    let name = content_name(snapshot);
    let class = class(state, snapshot, &source.driver)?;
    let metadata = ObjectMeta {
        annotations: secret(class, snapshot, &name)?.into_iter().collect(),
        finalizers: vec![CONTENT_PROTECTION.to_owned()],
        name,
        ..ObjectMeta::default()
    };
    let spec = json!({
        "deletionPolicy": class.deletion_policy,
        "driver": source.driver,
        "source": { "volumeHandle": source.volume_handle },
        "sourceVolumeMode": volume.spec.volume_mode,
        "volumeSnapshotClassName": class.metadata.name,
        "volumeSnapshotRef": reference(Kind::VolumeSnapshot, &snapshot.metadata),
    });
    Ok(transaction([
        Change::create(custom(kind, metadata, json!({ "spec": spec }))),
        Change::update(with_finalizer(snapshot, PROTECTION)),
    ]))
}

/// Binds the content that an administrator has reserved for the snapshot.
pub(in crate::storage) fn adopt(state: &State, snapshot: &VolumeSnapshot) -> Result<Change, String> {
    let name = content_name(snapshot);
    let Some(content @ Object::Custom(stored)) = named(state, snapshot) else {
        return Err(format!("there is no VolumeSnapshotContent {name}"));
    };
    if holder(content) != Some(snapshot.key())
        || !part::<String>(content, "spec.volumeSnapshotRef.uid").is_empty()
        || stored.metadata.is_deleting()
    {
        return Err(format!(
            "VolumeSnapshotContent {name} is not reserved for it: name it, without a uid, in spec.volumeSnapshotRef"
        ));
    }
    if stored.field("spec.source.snapshotHandle").is_none() {
        return Err(format!(
            "VolumeSnapshotContent {name} has no spec.source.snapshotHandle"
        ));
    }
    let mut bound = (**stored).clone();
    bound.fields["spec"]["volumeSnapshotRef"] = json!(reference(Kind::VolumeSnapshot, &snapshot.metadata));
    bound.metadata.annotations.remove(BEING_DELETED);
    bound
        .metadata
        .finalizers
        .retain(|name| name != CONTENT_PROTECTION);
    bound.metadata.finalizers.push(CONTENT_PROTECTION.to_owned());
    Ok(transaction([
        Change::update(bound),
        Change::update(with_finalizer(snapshot, PROTECTION)),
    ]))
}

/// The status that a content gives its snapshot.
pub(in crate::storage) fn status(content: &Object) -> VolumeSnapshotStatus {
    let nanos: Option<i64> = part(content, "status.creationTime");
    let message: Option<String> = part(content, "status.error.message");
    VolumeSnapshotStatus {
        ready_to_use: part(content, "status.readyToUse"),
        bound_volume_snapshot_content_name: content.meta().name.clone(),
        creation_time: nanos.map(|nanos| Time::from_secs(nanos / 1_000_000_000)),
        restore_size: part::<Option<i64>>(content, "status.restoreSize").map(Quantity::from_bytes),
        error: message.map(|message| VolumeSnapshotError { message, time: None }),
        ..VolumeSnapshotStatus::default()
    }
}

/// The next step for a deleted snapshot. Under the policy Delete, it stays until the snapshotter has removed the content.
pub(in crate::storage) fn delete(snapshot: &VolumeSnapshot, content: &Object) -> Option<Change> {
    if has_finalizer(snapshot, BEING_RESTORED) || !has_finalizer(snapshot, PROTECTION) {
        return None;
    }
    let mut changes = Vec::new();
    let mut marked = content.clone();
    if marked
        .meta_mut()
        .annotations
        .insert(BEING_DELETED.to_owned(), "yes".to_owned())
        .is_none()
    {
        changes.push(Change::update(marked));
    }
    if part::<ReclaimPolicy>(content, "spec.deletionPolicy") != ReclaimPolicy::Delete {
        changes.push(without_finalizer(snapshot, PROTECTION));
    } else if !content.meta().is_deleting() {
        changes.push(Change::delete(content, DeleteOptions::default()));
    }
    (!changes.is_empty()).then(|| transaction(changes))
}

fn content_name(snapshot: &VolumeSnapshot) -> String {
    match snapshot.spec.source.volume_snapshot_content_name.as_str() {
        "" => format!("snapcontent-{}", snapshot.metadata.uid),
        name => name.to_owned(),
    }
}

pub(in crate::storage) fn named<'a>(state: &'a State, snapshot: &VolumeSnapshot) -> Option<&'a Object> {
    let kind = content_kind(state)?;
    state
        .object(kind, &ObjectKey::cluster(content_name(snapshot)))
        .map(AsRef::as_ref)
}

fn class<'a>(
    state: &'a State,
    snapshot: &VolumeSnapshot,
    driver: &str,
) -> Result<&'a VolumeSnapshotClass, String> {
    let name = &snapshot.spec.volume_snapshot_class_name;
    let mut classes = state.list::<VolumeSnapshotClass>(None);
    if name.is_empty() {
        return classes
            .find(|class| class.driver == driver && class.is_default())
            .ok_or_else(|| {
                format!(
                    "the driver {driver} has no default VolumeSnapshotClass: annotate one with {}=true",
                    VolumeSnapshotClass::IS_DEFAULT
                )
            });
    }
    match classes.find(|class| class.metadata.name == *name) {
        Some(class) if class.driver == driver => Ok(class),
        Some(class) => Err(format!(
            "class {name} is for the driver {}, and the claim's volume has {driver}",
            class.driver
        )),
        None => Err(format!("there is no volume snapshot class {name}")),
    }
}

/// The annotations that name the snapshotter's secret. As in Kubernetes, a snapshot's name cannot choose the namespace.
fn secret(
    class: &VolumeSnapshotClass,
    snapshot: &VolumeSnapshot,
    content: &str,
) -> Result<Vec<(String, String)>, String> {
    let [parameter, annotation] = SECRET;
    let expand = |field: &str| {
        let template = class.parameters.get(&format!("{parameter}{field}"))?;
        let text = template.replace("${volumesnapshotcontent.name}", content);
        Some(text.replace("${volumesnapshot.namespace}", &snapshot.metadata.namespace))
    };
    let name = expand("name").map(|name| name.replace("${volumesnapshot.name}", &snapshot.metadata.name));
    match (name, expand("namespace")) {
        (None, None) => Ok(Vec::new()),
        (Some(name), Some(namespace))
            if names::dns_subdomain(&name)
                .or(names::dns_label(&namespace))
                .is_none() =>
        {
            Ok(vec![
                (format!("{annotation}name"), name),
                (format!("{annotation}namespace"), namespace),
            ])
        }
        _ => Err(format!(
            "the parameters {parameter}name and {parameter}namespace of class {} do not name a secret",
            class.metadata.name
        )),
    }
}
