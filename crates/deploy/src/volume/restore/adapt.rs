//! Adapts the saved objects to the selection of a restore, and to the nodes and classes of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use skep_api::{
    NodeSelector, PersistentVolume, StorageClass, StorageDriver,
    format::COUNTERPARTS_SINCE,
    stack::{DIRECTORY, STACK},
    well_known::{FROM_BACKUP, SELECTED_NODE},
};
use skep_client::{Header, errors, live};
use skep_volume_backup::{Source, objects::Restored};

use super::{
    Options, Restore,
    decision::Action,
    objects::claim,
    placement::Nodes,
    provisioner::provisions,
    step::{Role, Step},
};
use crate::volume::relocate::check_replicable;

const CLAIM: &str = "PersistentVolumeClaim";

/// For one claim or path, leaves only the objects that hold its data. A copy under another name belongs to no application.
pub(super) fn select(options: &Options, objects: &mut Vec<Restored<'_>>, steps: &[Step<'_>]) {
    if options.only.is_none() {
        return;
    }
    let step_of = |reference: &Value| steps.iter().find(|step| step.source == claim(reference));
    let is_used = |class: &str| {
        steps
            .iter()
            .filter_map(Step::volume)
            .any(|volume| class == volume.spec.storage_class_name)
    };
    objects.retain(|object| match object.kind() {
        CLAIM => step_of(&object.document["metadata"]).is_some(),
        "PersistentVolume" => step_of(&object.document["spec"]["claimRef"]).is_some(),
        "StorageClass" => is_used(Header::of(&object.document).name()) && !options.is_renamed(),
        "Namespace" => !options.is_renamed(),
        _ => false,
    });
    for object in objects.iter_mut().filter(|_| options.is_renamed()) {
        if let Some(Step {
            target: Source::Claim(to),
            ..
        }) = step_of(&object.document["metadata"])
        {
            object.document["metadata"] = json!({"namespace": to.namespace, "name": to.name});
            object.saved = &Value::Null;
        }
    }
}

/// Has the claims wait for their data on their nodes.
///
/// # Errors
/// If a claim could not be provisioned, and so would wait for ever.
pub(super) async fn to_cluster(
    restore: Restore<'_>,
    objects: &mut Vec<Restored<'_>>,
    steps: &[Step<'_>],
    nodes: &Nodes,
) -> anyhow::Result<()> {
    let present = live::list_as::<StorageClass>(restore.ctx, "", "").await?;
    let mut known = BTreeSet::from_iter(present.iter().map(|class| class.metadata.name.clone()));
    let saved = objects.iter().filter(|object| object.kind() == "StorageClass");
    known.extend(saved.map(|class| Header::of(&class.document).name().to_owned()));
    let steps = BTreeMap::from_iter(steps.iter().map(|step| (&step.target, step)));
    let mut wanted = BTreeSet::new();
    let mut added = Vec::new();
    for object in objects.iter_mut() {
        let kind = object.kind().to_owned();
        let document = &mut object.document;
        if kind == "Namespace"
            && let Some((node, path)) = Header::of(document)
                .annotation(DIRECTORY)
                .unwrap_or_default()
                .split_once(':')
        {
            let directory = format!("{}:{path}", nodes.successor(node));
            document["metadata"]["annotations"][DIRECTORY] = directory.into();
        } else if kind == "PersistentVolume"
            && let Some(step) = steps.get(&claim(&document["spec"]["claimRef"]))
            && matches!(step.role, Role::HandMade(false))
        {
            document["spec"]["nodeAffinity"] =
                json!({"required": NodeSelector::of_names(vec![step.node.clone()])});
        } else if kind == CLAIM
            && let Some(step) = steps.get(&claim(&document["metadata"]))
            && let Some(volume) = step.volume()
        {
            let mut class = class_name(restore.options, volume, &present)?;
            if class.is_empty() {
                class = format!(
                    "{}.{}",
                    Header::of(document).namespace(),
                    Header::of(document).name()
                );
            }
            if step.action != Action::Keep {
                let is_home = matches!(step.role, Role::Home(_));
                check_fillable(&class, &present, is_home, restore.format)?;
                if known.insert(class.clone()) {
                    ensure!(
                        restore.options.class.is_none(),
                        "--class: there is no storage class {class}: see `skep get storageclasses`"
                    );
                    added.push(Restored::unsaved(class_of(volume, &class, document)));
                }
                wanted.insert(class.clone());
            }
            document["spec"]["storageClassName"] = class.into();
            // Also if the backup lacks its data: nothing starts on an empty volume unless the user allows it.
            document["metadata"]["annotations"][FROM_BACKUP] = "true".into();
            document["metadata"]["annotations"][SELECTED_NODE] = step.node.as_str().into();
        }
    }
    objects.splice(0..0, added);
    for class in wanted {
        let checked = check_replicable(restore.ctx, &class, None).await;
        checked.map_err(|error| errors::after("pass --class, or fix this", &error))?;
    }
    Ok(())
}

/// Another program's class does not serve for a stack's home. Older servers would have it give the claim an empty disk.
fn check_fillable(class: &str, present: &[StorageClass], is_home: bool, format: u32) -> anyhow::Result<()> {
    let Some(other) = present
        .iter()
        .find(|one| one.metadata.name == class && one.driver().is_none())
    else {
        return Ok(());
    };
    let why = if !provisions(other) {
        "provisions no volumes".to_owned()
    } else if is_home {
        "cannot hold the paths of a stack".to_owned()
    } else if format < COUNTERPARTS_SINCE {
        format!("needs all servers at format {COUNTERPARTS_SINCE}")
    } else {
        return Ok(());
    };
    let own = present.iter().filter(|one| one.driver().is_some());
    bail!(
        "nothing was restored, as class {class} {why}: pass --class with one of [{}]",
        Vec::from_iter(own.map(|one| one.metadata.name.as_str())).join(", ")
    )
}

/// Empty for the volume of an image, which had no class.
fn class_name(
    options: &Options,
    volume: &PersistentVolume,
    present: &[StorageClass],
) -> anyhow::Result<String> {
    let own = &volume.spec.storage_class_name;
    match (&options.class, volume.driver()) {
        (Some(class), _) => Ok(class.clone()),
        // A class of Docker's may stand for the one volume that the original has.
        (None, None | Some((StorageDriver::Docker, _))) if options.is_renamed() => {
            let is_plain = |class: &&StorageClass| class.driver() == Some(StorageDriver::Local);
            let class = present
                .iter()
                .filter(is_plain)
                .max_by_key(|class| class.is_default());
            Ok(class
                .context("the copy needs a storage class: pass --class")?
                .metadata
                .name
                .clone())
        }
        _ => Ok(own.clone()),
    }
}

/// A class that provisions a volume like this one, which has none any more. It goes with the claim's stack.
fn class_of(volume: &PersistentVolume, name: &str, claim: &Value) -> Value {
    let external = volume.external();
    let source = external.as_deref().or(volume.spec.csi.as_ref());
    let source = source.cloned().unwrap_or_default();
    let mut class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
        "provisioner": source.driver, "parameters": source.volume_attributes, "mountOptions": volume.spec.mount_options,
    });
    if let Some(stack) = Header::of(claim).label(STACK) {
        class["metadata"]["labels"][STACK] = stack.into();
    }
    class
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_that_would_leave_the_claim_without_its_data_is_refused() {
        let classes = [
            ("local", "skep.io/local"),
            ("ebs", "ebs.csi.aws.com"),
            ("manual", StorageClass::NO_PROVISIONER),
        ];
        let classes = classes.map(|(name, provisioner)| {
            let mut class = StorageClass {
                provisioner: provisioner.to_owned(),
                ..StorageClass::default()
            };
            class.metadata.name = name.to_owned();
            class
        });
        for (class, is_home, format, why) in [
            ("local", true, 22, None),
            ("ebs", false, 23, None),
            ("ebs", false, 22, Some("needs all servers at format 23")),
            ("ebs", true, 23, Some("cannot hold the paths of a stack")),
            ("manual", false, 23, Some("provisions no volumes")),
        ] {
            let refusal = check_fillable(class, &classes, is_home, format).err();
            let expected = why.map(|why| {
                format!("nothing was restored, as class {class} {why}: pass --class with one of [local]")
            });
            assert_eq!(refusal.map(|error| error.to_string()), expected);
        }
    }
}
