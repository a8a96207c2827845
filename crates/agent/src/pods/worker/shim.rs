//! Decides whether a container may share a shim. While a shim starts one container, it can neither stop the others nor run commands in them.

use std::{os::unix::fs::MetadataExt, path::Path};

use nix::sys::{stat::major, statfs::statfs};
use skep_agent_node::spec::{label, pod_cgroup};
use skep_agent_runtime::{ContainerSpec, VolumeLocation, blocking::blocking};

use super::job::Job;

/// The runtime's own start counts against the container's limit, and takes seconds below this.
const CPU_LIMIT_MILLIS_MIN: i64 = 100;

/// The magic numbers of file systems that wait for a server: NFS, SMB, SMB2, Ceph, FUSE, 9P, Lustre, GFS2, OCFS2 and autofs.
const REMOTE_FILE_SYSTEMS: [u32; 10] = [
    0x6969,
    0xff53_4d42,
    0xfe53_4d42,
    0x00c3_6400,
    0x6573_5546,
    0x0102_1997,
    0x0bd0_0bd0,
    0x0116_1970,
    0x7461_636f,
    0x0187,
];

/// The major numbers of NBD and DRBD.
const REMOTE_DEVICES: [u64; 2] = [43, 147];

/// Gives the container a shared shim if it may have one. The container has the runtime that it asks for, if any.
pub(super) async fn share(job: &Job, name: &str, spec: &mut ContainerSpec) {
    let executor = &job.executor;
    let engine = executor.health.engine();
    let Some(version) = engine
        .shim_version
        .as_ref()
        .filter(|_| executor.config.shares_shims)
    else {
        return;
    };
    if has_exec_probe(job, name, spec) || may_start_slowly(job, spec) || has_remote_mount(job, spec).await {
        return;
    }
    let pod = &job.desired.pod.metadata;
    let workload = pod.controller().map_or(&pod.uid, |owner| &owner.uid);
    if let Some(number) = executor.shims.place(&mut spec.labels, workload) {
        // With the version in the name, new containers leave the shims of an upgraded containerd.
        let node = format!("{}/{}", executor.identity.cluster(), executor.config.node_name);
        spec.shim_group = format!("skep/{node}/{version}/{}/{number}", pod.namespace);
    }
}

/// Such a probe would time out while the shim starts other containers.
fn has_exec_probe(job: &Job, name: &str, spec: &ContainerSpec) -> bool {
    let stated = job.container(name).into_iter();
    let probes = stated.flat_map(|one| [&one.startup_probe, &one.liveness_probe, &one.readiness_probe]);
    probes.flatten().any(|probe| probe.exec.is_some()) || spec.labels.contains_key(label::HEALTH_CHECK)
}

fn may_start_slowly(job: &Job, spec: &ContainerSpec) -> bool {
    let of_pod = pod_cgroup(&job.desired.pod).unwrap_or_default().cpu_limit_millis;
    let is_throttled = |millis| (1..CPU_LIMIT_MILLIS_MIN).contains(&millis);
    is_throttled(spec.cpu_limit_millis)
        || is_throttled(of_pod)
        || !spec.runtime.is_empty()
        || !spec.gpus.is_empty()
        || !spec.cdi_devices.is_empty()
}

async fn has_remote_mount(job: &Job, spec: &ContainerSpec) -> bool {
    let mut sources = Vec::from_iter(spec.mounts.iter().map(|mount| mount.source.clone()));
    if let Some(storage) = job.executor.runtime.storage() {
        for volume in &spec.volumes {
            match storage.locate_volume(&volume.name).await {
                Ok(Some(VolumeLocation::Directory(directory))) => sources.push(directory),
                // The engine creates a missing volume on its own disk.
                Ok(None) => {}
                Ok(Some(VolumeLocation::Driver)) | Err(_) => return true,
            }
        }
    }
    blocking(move || !sources.iter().all(|source| is_local(source))).await
}

fn is_local(path: &Path) -> bool {
    statfs(path).is_ok_and(|found| !REMOTE_FILE_SYSTEMS.contains(&(found.filesystem_type().0 as u32)))
        && path
            .metadata()
            .is_ok_and(|file| !REMOTE_DEVICES.contains(&major(file.dev())))
}
