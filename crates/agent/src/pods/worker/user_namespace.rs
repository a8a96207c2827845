//! `hostUsers: false`. An engine has one user namespace mapping for all of its containers, or none.

use skep_api::{Kind, ObjectKey, PodSpec, Volume};

use super::job::Job;
use crate::pods::lifecycle::HOLDER;

/// Fails with the reason if the node's engine does not suit the pod; warns if the container starts with less isolation than stated.
pub(super) fn check(job: &Job, container: &str) -> Result<(), String> {
    let pod = &job.desired.pod;
    if job.executor.health.engine().mapped_root.is_some() {
        return needs_host_users(&pod.spec).map_or(Ok(()), |what| {
            Err(format!(
                "this node's engine has userns-remap, and so no {what}: run the pod on another node"
            ))
        });
    }
    if pod.spec.host_users != Some(false) {
        return Ok(());
    }
    let (key, value) = PodSpec::USER_NAMESPACES_OPTIONAL;
    let name = &pod.metadata.namespace;
    let objects = job.executor.objects.policy_inputs();
    let namespace = objects.get(&(Kind::Namespace, ObjectKey::cluster(name)));
    if namespace
        .and_then(|one| one.meta().labels.get(key))
        .is_none_or(|stated| stated != value)
    {
        return Err(format!(
            "hostUsers: this node's engine has no user namespace; `skep label namespace {name} {key}={value}` lets the pod run without one"
        ));
    }
    if container != HOLDER {
        let message =
            "hostUsers: false has no effect on this node: the container's users are those of the machine";
        job.emit_event(container, true, "NoUserNamespace", message.to_owned());
    }
    Ok(())
}

/// The files of a claim would get owners that mean nothing on another node, or after a restore.
fn needs_host_users(spec: &PodSpec) -> Option<&'static str> {
    let mut contexts = spec
        .all_containers()
        .filter_map(|one| one.security_context.as_deref());
    if spec.host_network || spec.host_pid || spec.host_ipc {
        Some("hostNetwork, hostPID or hostIPC")
    } else if contexts.any(|context| context.privileged == Some(true)) {
        Some("privileged containers")
    } else {
        spec.volumes
            .iter()
            .any(Volume::needs_driver)
            .then_some("persistent volumes")
    }
}
