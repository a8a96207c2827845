//! skep's additions to the level `restricted`: a read-only root file system, and limits of processor and memory.

use skep_api::{Container, PodSpec, Quantity, Volume, VolumeMount};

/// The name of the level in `skep audit`, and the value of the label `skep.io/harden`.
pub(crate) const NAME: &str = "strict";

const TMP: &str = "/tmp";
const TMP_VOLUME_PREFIX: &str = "skep-tmp-";

/// True for the volume that hardening mounts at `/tmp`. It stands in for the container's own files, so it keeps no pod on its node.
pub fn is_added_tmp(volume: &Volume) -> bool {
    volume.empty_dir.is_some() && volume.name.starts_with(TMP_VOLUME_PREFIX)
}

/// Fills in the fields that containers do not state. Idempotent.
pub fn harden_strictly(spec: &mut PodSpec) {
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        for (resource, default) in default_limits() {
            if !spec.resources.limits.contains_key(resource) {
                limit(container, resource, default);
            }
        }
        let context = container.security_context.get_or_insert_default();
        if context.read_only_root_filesystem.is_none() && context.privileged != Some(true) {
            context.read_only_root_filesystem = Some(true);
            mount_tmp(container, &mut spec.volumes);
        }
    }
}

/// As [`harden_strictly`], overriding stated fields.
pub(crate) fn fix(spec: &mut PodSpec) {
    let containers = spec.init_containers.iter_mut().chain(&mut spec.containers);
    for context in containers.filter_map(|container| container.security_context.as_mut()) {
        context
            .read_only_root_filesystem
            .take_if(|is_read_only| !*is_read_only);
    }
    harden_strictly(spec);
}

/// In the words of the controls' violations. Ephemeral containers can have neither limits nor new volumes.
pub(crate) fn violations(spec: &PodSpec) -> Vec<String> {
    let mut found = Vec::new();
    for container in spec.init_containers.iter().chain(&spec.containers) {
        let name = &container.name;
        let context = container.security_context.as_ref();
        if context.and_then(|context| context.read_only_root_filesystem) != Some(true) {
            found.push(format!(
                "writable root (container {name:?} must set securityContext.readOnlyRootFilesystem=true)"
            ));
        }
        for (resource, _) in default_limits() {
            if !is_limited(container, resource) && !spec.resources.limits.contains_key(resource) {
                found.push(format!(
                    "no limit (container {name:?} must set resources.limits.{resource})"
                ));
            }
        }
    }
    found
}

fn default_limits() -> [(&'static str, Quantity); 2] {
    [
        ("cpu", Quantity::from_units(1)),
        ("memory", Quantity::from_bytes(512 << 20)),
    ]
}

/// The engine takes a limit of zero for none.
fn is_limited(container: &Container, resource: &str) -> bool {
    container
        .resources
        .limits
        .get(resource)
        .is_some_and(|limit| *limit > Quantity::default())
}

fn limit(container: &mut Container, resource: &str, default: Quantity) {
    if is_limited(container, resource) {
        return;
    }
    // A missing request would default to the limit, and the pod might no longer fit on its node.
    let request = *container
        .resources
        .requests
        .entry(resource.to_owned())
        .or_default();
    container
        .resources
        .limits
        .insert(resource.to_owned(), default.max(request + request));
}

/// Few programs run without a writable `/tmp`. Each container keeps its own.
fn mount_tmp(container: &mut Container, volumes: &mut Vec<Volume>) {
    if container
        .volume_mounts
        .iter()
        .any(|mount| mount.mount_path.trim_end_matches('/') == TMP)
    {
        return;
    }
    let name = (0..=volumes.len())
        .map(|number| format!("{TMP_VOLUME_PREFIX}{number}"))
        .find(|name| volumes.iter().all(|volume| volume.name != *name))
        .expect("there are more names than volumes");
    container.volume_mounts.push(VolumeMount {
        name: name.clone(),
        mount_path: TMP.to_owned(),
        ..VolumeMount::default()
    });
    volumes.push(Volume {
        name,
        empty_dir: Some(Default::default()),
        ..Volume::default()
    });
}
