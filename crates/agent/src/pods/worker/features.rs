//! Fits a container to the features of the node's engine: its runtimes, its limits, SELinux, and recursively read-only mounts.

use std::sync::Mutex;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use skep_agent_node::spec::has_seccomp_profile;
use skep_agent_runtime::ContainerSpec;
use skep_api::{Kind, Object, ObjectKey};
use skep_sys::Locked;

use super::{job::Job, outcome::Problem, user_namespace};
use crate::devices::gpu_runtime;

/// The waiting reason of a container whose runtime the node lacks.
pub(super) const NO_RUNTIME: &str = "FailedCreatePodSandBox";

/// Queries the engine only if the container depends on one of these features.
pub(super) async fn fit(job: &Job, name: &str, spec: &mut ContainerSpec) -> Result<(), Problem> {
    let no_runtime = |why: String| {
        let message = format!("Failed to create pod sandbox: {why}");
        job.emit_event("", true, NO_RUNTIME, message.clone());
        Problem::new(NO_RUNTIME, message)
    };
    user_namespace::check(job, name).map_err(no_runtime)?;
    spec.runtime = handler(job).map_err(no_runtime)?;
    if spec.runtime.is_empty() && !spec.gpus.is_empty() {
        spec.runtime = gpu_runtime(&job.executor.config.system_root)
            .unwrap_or_default()
            .to_owned();
    }
    for (kind, limits) in &mut spec.ulimits {
        if let Some(most) = ceiling(kind, limits[1].cast_unsigned()) {
            *limits = limits.map(|limit| limit.cast_unsigned().min(most).cast_signed());
            job.emit_event(
                name,
                true,
                "UlimitLowered",
                format!("the ulimit {kind} is {most}: this machine allows no more"),
            );
        }
    }
    let is_unstated = |container| !has_seccomp_profile(&job.desired.pod, container);
    if !job.executor.config.isolation.seccomp_default && job.container(name).is_some_and(is_unstated) {
        spec.security_opt.push("seccomp=unconfined".to_owned());
    }
    let is_label = |option: &String| option.starts_with("label=");
    let has_label = spec.security_opt.iter().any(is_label);
    if spec.runtime.is_empty() && spec.recursive_read_only.is_empty() && !has_label {
        return Ok(());
    }
    let engine = job.executor.runtime.info().await;
    let engine = engine.map_err(|error| Problem::engine("CreateContainerError", &error))?;
    if !spec.runtime.is_empty() && !engine.runtimes.contains(&spec.runtime) {
        return Err(no_runtime(format!(
            "no runtime for {:?} is configured: add it to the node's engine, which has {}",
            spec.runtime,
            engine.runtimes.join(", ")
        )));
    }
    if let Some(target) = spec
        .recursive_read_only
        .first()
        .filter(|_| !engine.has_recursive_read_only)
    {
        let message = format!(
            "recursiveReadOnly: the volume at {target} has mounts within it, which takes Docker 25 or later"
        );
        job.emit_event(name, true, "Failed", format!("Error: {message}"));
        return Err(Problem::new("CreateContainerConfigError", message));
    }
    if has_label && !engine.has_selinux {
        spec.security_opt.retain(|option| !is_label(option));
        let message = "seLinuxOptions have no effect: this node's engine has no SELinux";
        job.emit_event(name, true, "SELinuxNotEnabled", message.to_owned());
    }
    Ok(())
}

/// The hard limit of the machine's programs, if it cannot be raised to the wanted one: the engine would not start the container.
fn ceiling(kind: &str, wanted: u64) -> Option<u64> {
    static ATTEMPT: Mutex<()> = Mutex::new(());
    let resource = match kind {
        "core" => Resource::RLIMIT_CORE,
        "fsize" => Resource::RLIMIT_FSIZE,
        "memlock" => Resource::RLIMIT_MEMLOCK,
        "nofile" => Resource::RLIMIT_NOFILE,
        "nproc" => Resource::RLIMIT_NPROC,
        "stack" => Resource::RLIMIT_STACK,
        _ => return None,
    };
    // The kernel answers only to an attempt. The agent's own limit is put back, by one thread at a time.
    let _alone = ATTEMPT.locked();
    let (soft, hard) = getrlimit(resource).ok()?;
    if wanted <= hard {
        return None;
    }
    let raised = setrlimit(resource, soft, wanted).and_then(|()| setrlimit(resource, soft, hard));
    raised.is_err().then_some(hard)
}

/// The handler of the pod's RuntimeClass; empty without one.
fn handler(job: &Job) -> Result<String, String> {
    let name = job.desired.pod.spec.runtime_class_name.as_deref();
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(String::new());
    };
    let known = job.executor.objects.policy_inputs();
    match known
        .get(&(Kind::RuntimeClass, ObjectKey::cluster(name)))
        .map(|object| &**object)
    {
        Some(Object::RuntimeClass(class)) => Ok(class.handler.clone()),
        _ => Err(format!("RuntimeClass {name:?} not found")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_have_a_ceiling_on_every_machine() {
        let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
        assert_eq!(ceiling("nofile", u64::MAX), Some(hard));
        assert_eq!(ceiling("nofile", hard), None);
        ceiling("nofile", hard + 1);
        assert_eq!(getrlimit(Resource::RLIMIT_NOFILE).unwrap().1, hard);
    }
}
