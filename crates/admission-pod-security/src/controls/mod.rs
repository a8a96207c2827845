//! The table of controls. Those on `procMount` and `hostProcess` are absent: the first keeps a pod waiting, and
//! the second needs the node's network, which has a control of its own. None is relaxed for `hostUsers: false`: a node may ignore it.

mod confinement;
mod host;
mod privileges;

use skep_api::{Container, PodSecurityContext, PodSpec, SecurityContext, SecurityLevel, SecurityVersion};

/// One requirement of the standards.
#[derive(Debug)]
pub struct Control {
    /// As in Kubernetes' messages.
    pub name: &'static str,
    /// The lowest level that has it.
    pub level: SecurityLevel,
    /// The first version that has it.
    pub since: SecurityVersion,
    /// Describes the violation, if there is one.
    pub(crate) check: fn(&PodSpec, SecurityVersion) -> Option<String>,
    /// Makes `check` pass.
    pub(crate) fix: fn(&mut PodSpec, SecurityVersion),
}

/// All controls, ordered by the harm of a violation: worst first.
pub static CONTROLS: [Control; 16] = [
    privileges::PRIVILEGED,
    host::NAMESPACES,
    host::PATHS,
    privileges::DEFAULT_CAPABILITIES,
    confinement::SECCOMP_NOT_DISABLED,
    confinement::APPARMOR,
    confinement::SELINUX,
    host::SYSCTLS,
    host::PORTS,
    host::PROBES,
    privileges::USER,
    host::VOLUME_TYPES,
    privileges::ESCALATION,
    privileges::NO_CAPABILITIES,
    privileges::NON_ROOT,
    confinement::SECCOMP_STATED,
];

/// Names the containers that offend, followed by the requirement.
fn containers(spec: &PodSpec, requirement: &str, offends: impl Fn(&Container) -> bool) -> Option<String> {
    let offenders = spec
        .containers_with_ephemeral()
        .filter(|container| offends(container));
    Some(format!(
        "{} {requirement}",
        named("container", offenders.map(|container| &container.name))?
    ))
}

/// As [`containers`], by their security contexts.
fn contexts(spec: &PodSpec, requirement: &str, offends: impl Fn(&SecurityContext) -> bool) -> Option<String> {
    let unstated = SecurityContext::default();
    containers(spec, requirement, |container| {
        offends(container.security_context.as_deref().unwrap_or(&unstated))
    })
}

/// As [`contexts`], for a field that the pod has too. A bad value there counts even if every container overrides it.
fn pod_and_contexts(
    spec: &PodSpec,
    requirement: &str,
    pod_offends: impl Fn(&PodSecurityContext) -> bool,
    offends: impl Fn(&SecurityContext) -> bool,
) -> Option<String> {
    match (
        spec.security_context.as_deref().is_some_and(pod_offends),
        contexts(spec, requirement, offends),
    ) {
        (true, Some(containers)) => Some(format!("pod and {containers}")),
        (true, None) => Some(format!("pod {requirement}")),
        (false, containers) => containers,
    }
}

/// `volumes "a", "b"`; `None` without names.
fn named<'a>(noun: &str, names: impl Iterator<Item = &'a String>) -> Option<String> {
    let names: Vec<String> = names.map(|name| format!("{name:?}")).collect();
    let plural = if names.len() == 1 { "" } else { "s" };
    (!names.is_empty()).then(|| format!("{noun}{plural} {}", names.join(", ")))
}

fn containers_mut(spec: &mut PodSpec) -> impl Iterator<Item = &mut Container> {
    spec.init_containers
        .iter_mut()
        .chain(&mut spec.containers)
        .chain(&mut spec.ephemeral_containers)
}

/// The security contexts that containers state.
fn contexts_mut(spec: &mut PodSpec) -> impl Iterator<Item = &mut SecurityContext> {
    containers_mut(spec).filter_map(|container| container.security_context.as_deref_mut())
}

pub(crate) fn added(context: &SecurityContext) -> impl Iterator<Item = &String> {
    context.capabilities.iter().flat_map(|lists| &lists.add)
}

/// In upper case and without `CAP_`, as the engine reads it.
pub(crate) fn capability(name: &str) -> String {
    name.to_ascii_uppercase().trim_start_matches("CAP_").to_owned()
}
