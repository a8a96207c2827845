//! One run of one container, in the engine's terms.

use std::collections::BTreeMap;

use skep_agent_runtime::{ContainerSpec, NetworkMode};
use skep_api::{Container, Pod};

use super::{
    ContainerKind, Inputs, SpecError, absolute, compose_node, container_name,
    expand::{Budget, TooLarge, index},
    gate, identity, labels, network, resources, security,
};

/// The container as the engine is to make it.
pub fn container(pod: &Pod, container: &Container, inputs: &Inputs<'_>) -> Result<ContainerSpec, SpecError> {
    let context = container.security_context.clone().unwrap_or_default();
    let capabilities = context.capabilities.unwrap_or_default();
    let cgroup = resources::container_cgroup(pod, container, inputs.grant.own_cpus);
    let (entrypoint, command) = command_line(container, inputs.env)?;
    let mut spec = ContainerSpec {
        name: container_name(pod, &container.name, inputs.attempt),
        labels: labels::labels(pod, Some(container), inputs),
        image: container.image.clone(),
        image_id: inputs.image.id.clone(),
        entrypoint,
        command,
        env: inputs
            .env
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect(),
        working_dir: container.working_dir.clone(),
        user: identity::user(pod, container, inputs.image)?,
        groups: identity::groups(pod),
        mounts: inputs.mounts.clone(),
        devices: inputs.grant.paths.clone(),
        block_devices: compose_node::devices(pod, container)?,
        gpus: inputs.grant.gpus.clone(),
        cpus: inputs.grant.cpus.clone(),
        cap_add: security::capabilities(&capabilities.add),
        cap_drop: security::capabilities(&capabilities.drop),
        privileged: context.privileged == Some(true),
        read_only_root: context.read_only_root_filesystem == Some(true),
        security_opt: security::options(pod, container, inputs.seccomp_profile)?,
        sysctls: own_sysctls(pod, inputs)?,
        cpu_shares: cgroup.cpu_shares,
        cpu_limit_millis: cgroup.cpu_limit_millis,
        memory_limit_bytes: cgroup.memory_limit_bytes,
        oom_score_adj: resources::oom_score_adj(pod, container, inputs.node_memory_bytes),
        grace_seconds: Some(pod.spec.termination_grace_period_seconds),
        stop_signal: container
            .lifecycle
            .as_ref()
            .and_then(|lifecycle| lifecycle.stop_signal.clone())
            .unwrap_or_default(),
        stdin: container.stdin,
        stdin_once: container.stdin_once,
        tty: container.tty,
        log_bytes_max: inputs.log_bytes_max,
        ..ContainerSpec::default()
    };
    assert_ne!(
        inputs.kind,
        ContainerKind::Holder,
        "the holder is made by `holder`"
    );
    network::apply(&mut spec, pod, inputs)?;
    if let Some(own) = inputs.own.filter(|_| spec.network == NetworkMode::None) {
        let last_words = &absolute(&container.termination_message_path);
        gate::put_before(&mut spec, last_words, own.gate, inputs.image);
    }
    Ok(spec)
}

/// A container that joins the holder's namespaces finds them set.
fn own_sysctls(pod: &Pod, inputs: &Inputs<'_>) -> Result<BTreeMap<String, String>, SpecError> {
    let sysctls = security::sysctls(pod)?;
    Ok(if network::joins(pod, inputs) {
        BTreeMap::new()
    } else {
        sysctls
    })
}

/// `command` and `args`, expanded. They share the kernel's limit with the variables.
fn command_line(
    container: &Container,
    env: &[(String, String)],
) -> Result<(Vec<String>, Vec<String>), TooLarge> {
    let values = index(env);
    let mut budget = Budget::default();
    for (name, value) in env {
        budget.charge(name.len() + value.len(), || "env".to_owned())?;
    }
    let mut expand = |field: &str, words: &[String]| {
        let words = words.iter().enumerate().map(|(at, word)| {
            budget.expand(
                word,
                |name| values.get(name).copied(),
                || format!("{field}[{at}]"),
            )
        });
        words.collect::<Result<Vec<_>, _>>()
    };
    Ok((
        expand("command", &container.command)?,
        expand("args", &container.args)?,
    ))
}
