//! Chooses the node that measures, backs up or restores the volume of a claim, or a path.

use std::collections::BTreeSet;

use skep_api::{
    Kind, Node, ObjectKey, PersistentVolume, PersistentVolumeClaim, PodPhase, Struct,
    format::NODE_DATA_SINCE, well_known,
};
use skep_proto::{ArchiveForm, VolumeOperation, VolumeStart, VolumeTask, open_tunnel::Purpose};
use skep_state::State;

use super::Target;
use crate::failure::Failure;

const ENGINE_VOLUMES_MAX: usize = 1000;

pub(super) fn task(state: &State, start: &VolumeStart) -> Result<(Target, Purpose), Failure> {
    use VolumeOperation::{Backup, BackupTogether, Inspect, Restore, RestoreInPlace};
    let operation = start.operation();
    let is_new = matches!(operation, Inspect | BackupTogether | RestoreInPlace) || !start.path.is_empty();
    if is_new && state.format() < NODE_DATA_SINCE {
        return Err(Failure::BadRequest(format!(
            "this needs all servers at format {NODE_DATA_SINCE}: upgrade them"
        )));
    }
    let (node, task) = if operation == BackupTogether {
        of_members(state, start)?
    } else {
        of_source(state, start)?
    };
    let purpose = match (ArchiveForm::try_from(start.form), operation) {
        (Ok(ArchiveForm::Whole), _) if !is_new => Purpose::Volume(task),
        (Ok(_), Backup) | (Ok(ArchiveForm::Changes), Restore) if !is_new => Purpose::VolumeChanges(task),
        (Ok(ArchiveForm::Whole), _) | (Ok(_), Backup) | (Ok(ArchiveForm::Changes), RestoreInPlace) => {
            Purpose::NodeData(task)
        }
        _ => {
            return Err(Failure::BadRequest(
                "form: a backup takes whole, base or changes, and a restore whole or changes".to_owned(),
            ));
        }
    };
    Ok((
        Target {
            node,
            ..Target::default()
        },
        purpose,
    ))
}

fn of_members(state: &State, start: &VolumeStart) -> Result<(String, VolumeTask), Failure> {
    let members = start.members.iter().map(|member| of_source(state, member));
    let (mut nodes, members): (BTreeSet<_>, Vec<_>) = members.collect::<Result<_, _>>()?;
    let node = nodes.pop_first().filter(|_| nodes.is_empty());
    let node = node.ok_or_else(|| Failure::BadRequest("members: they have to be on one node".to_owned()))?;
    Ok((
        node,
        VolumeTask {
            operation: start.operation,
            members,
            ..VolumeTask::default()
        },
    ))
}

fn of_source(state: &State, start: &VolumeStart) -> Result<(String, VolumeTask), Failure> {
    let mut task = VolumeTask {
        operation: start.operation,
        uncompressed: start.uncompressed,
        form: start.form,
        existing: start.existing,
        path: start.path.clone(),
        ..VolumeTask::default()
    };
    if !start.engine_volumes.is_empty() {
        if start.operation() != VolumeOperation::Inspect || start.engine_volumes.len() > ENGINE_VOLUMES_MAX {
            return Err(Failure::BadRequest(format!(
                "engine_volumes: only an inspection takes them, and at most {ENGINE_VOLUMES_MAX}"
            )));
        }
        task.engine_volumes.clone_from(&start.engine_volumes);
        return Ok((start.node.clone(), task));
    }
    if start.path.is_empty() {
        let (node, volume) = of_claim(state, start)?;
        task.volume = Struct::of(volume).ok();
        return Ok((node.to_owned(), task));
    }
    if !start.path.starts_with('/') || start.path.split('/').any(|part| part == "..") {
        return Err(Failure::BadRequest(
            "path: must be absolute, and without `..`".to_owned(),
        ));
    }
    Ok((start.node.clone(), task))
}

fn of_claim<'a>(state: &'a State, start: &VolumeStart) -> Result<(&'a str, &'a PersistentVolume), Failure> {
    let key = ObjectKey::new(&start.namespace, &start.claim);
    let claim = state.get::<PersistentVolumeClaim>(&key);
    let claim = claim.ok_or_else(|| Failure::NotFound(Kind::PersistentVolumeClaim, key.clone()))?;
    let refused = |why: &str| Failure::BadRequest(format!("claim {}: {why}", key.name));
    let unbound = || refused(claim.waits_for().unwrap_or("it is not bound yet"));
    let volume = if start.abandoned {
        abandoned(state, claim).ok_or_else(|| refused("the volume that it has given up is gone"))?
    } else {
        state.volume_of(claim).ok_or_else(unbound)?
    };
    let is_in_use = || {
        state
            .pods_mounting(&key)
            .any(|pod| pod.status.phase == PodPhase::Running)
    };
    let node = match start.operation() {
        // The writes of running pods would be lost. A move stops them before it sends the changes.
        VolumeOperation::Restore
            if claim.is_moving() && start.form() == ArchiveForm::Whole && is_in_use() =>
        {
            Err(
                "it is being moved, and pods still use its old volume: repeat `skep volume move`, or pass --undo",
            )
        }
        VolumeOperation::Restore => {
            let waits =
                !volume.is_usable() && volume.metadata.annotations.contains_key(well_known::FROM_BACKUP);
            volume
                .manager()
                .filter(|_| waits)
                .ok_or("its volume does not wait for a backup")
        }
        _ if !volume.is_usable() => return Err(unbound()),
        VolumeOperation::RestoreInPlace if volume.manager().is_some() => {
            Err("skep has provisioned its volume, which a restore replaces with a new one")
        }
        operation => reader(state, &key, volume, operation),
    };
    Ok((node.map_err(refused)?, volume))
}

/// The node that would serve the request.
pub(crate) fn volume_node(state: &State, start: &VolumeStart) -> Result<String, Failure> {
    task(state, start).map(|(target, _)| target.node)
}

/// The annotation is the user's: the volume has to name the claim too.
fn abandoned<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Option<&'a PersistentVolume> {
    let volume = state.get::<PersistentVolume>(&ObjectKey::cluster(claim.abandoned()?))?;
    (volume.belongs_to(&claim.metadata) && volume.is_usable()).then_some(volume)
}

/// A node that reaches the data; that of its pods, as only their own agent can pause them.
fn reader<'a>(
    state: &'a State,
    claim: &ObjectKey,
    volume: &'a PersistentVolume,
    operation: VolumeOperation,
) -> Result<&'a str, &'static str> {
    let used_on: BTreeSet<&str> = state
        .pods_mounting(claim)
        .map(|pod| pod.spec.node_name.as_str())
        .collect();
    if used_on.len() > 1 && operation == VolumeOperation::Backup {
        return Err("pods on several nodes use it, which cannot be paused together: scale them down first");
    }
    if let Some(node) = volume.home().or(used_on.first().copied()) {
        return Ok(node);
    }
    if volume.external().is_some() {
        return Err("its CSI driver mounts it only for a pod: start one that uses it");
    }
    let nodes = || {
        state
            .list::<Node>(None)
            .filter(|node| volume.is_reachable_from(node))
    };
    if (volume.spec.host_path.is_some() || volume.spec.local.is_some()) && nodes().count() > 1 {
        return Err("each node has another directory at its path: give its volume a nodeAffinity for one");
    }
    nodes()
        .find(|node| node.serves_volumes())
        .map(|node| node.metadata.name.as_str())
        .ok_or("no node that reaches its volume is ready")
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::{Object, Time};
    use skep_state::{Change, Entry, Format, Verb};
    use skep_test_kit::{PodBuilder, namespace, pod};

    use super::*;

    /// The node that takes an archive for a moving claim of this pod, or the refusal.
    fn restore(user: PodBuilder, form: ArchiveForm) -> String {
        let mut user = user.node("a").object().to_value();
        user["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
        let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": {"volumeName": "new"},
            "metadata": {"namespace": "default", "name": "data", "uid": "c", "annotations": {well_known::MOVING_FROM: "local/1Gi"}}});
        let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": {"name": "new", "uid": "v", "annotations": {well_known::FROM_BACKUP: "true", well_known::VOLUME_NODE: "b"}},
            "spec": {"claimRef": {"namespace": "default", "name": "data", "uid": "c"}, "csi": {"driver": "skep.io/local", "volumeHandle": "new"}}});
        let objects = [user, claim, volume].map(|document| Object::from_value(document).unwrap());
        let mut changes = vec![
            Change::new(Verb::Raise(Format::newest("test"))),
            Change::create(namespace("default").object()),
        ];
        changes.extend(objects.map(Change::create));
        let mut state = State::default();
        let outcomes = state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: Time::from_secs(0),
            changes,
        });
        assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
        let start = VolumeStart {
            namespace: "default".to_owned(),
            claim: "data".to_owned(),
            operation: VolumeOperation::Restore.into(),
            form: form.into(),
            ..VolumeStart::default()
        };
        match task(&state, &start) {
            Ok((target, _)) => target.node,
            Err(failure) => tonic::Status::from(failure).message().to_owned(),
        }
    }

    #[test]
    fn a_moving_claim_takes_a_whole_archive_only_once_its_pods_have_stopped() {
        let refusal = restore(pod("db").running(), ArchiveForm::Whole);
        assert!(refusal.contains("pods still use its old volume"), "{refusal}");
        assert_eq!(restore(pod("db").running(), ArchiveForm::Changes), "b");
        assert_eq!(restore(pod("db"), ArchiveForm::Whole), "b");
    }
}
