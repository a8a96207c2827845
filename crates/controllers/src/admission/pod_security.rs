//! Kubernetes' Pod Security Standards, enforced for namespaces with labels `pod-security.kubernetes.io/…`.
//!
//! The rules are those of the newest version, whatever version a namespace names:
//! <https://kubernetes.io/docs/concepts/security/pod-security-standards/>.

use skep_api::{
    Container, FieldError, Namespace, ObjectKey, Pod, PodSpec, Reason, SeccompProfile, SeccompProfileType,
    SecurityContext,
};
use skep_state::State;

/// The label with the level that is enforced.
const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

/// The label with the level that causes warnings.
const WARN: &str = "pod-security.kubernetes.io/warn";

/// Capabilities that `baseline` allows.
const USUAL_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Sysctls that only affect the pod.
const SAFE_SYSCTLS: [&str; 10] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
];

/// A level of the standards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Privileged,
    Baseline,
    Restricted,
}

impl Level {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "privileged" => Some(Self::Privileged),
            "baseline" => Some(Self::Baseline),
            "restricted" => Some(Self::Restricted),
            _ => None,
        }
    }

    const fn as_str(self) -> &'static str {
        match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        }
    }
}

/// The violation of the enforced level, if any.
pub fn check(state: &State, pod: &Pod) -> Option<FieldError> {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(&pod.metadata.namespace))?;
    let level = namespace.metadata.labels.get(ENFORCE)?;
    // An unknown level was stored before labels were validated.
    let level = Level::parse(level).unwrap_or(Level::Restricted);
    violates(&pod.spec, level).map(|message| FieldError::new("spec", Reason::Forbidden, message))
}

/// The warning that the namespace requests for such a pod, if any.
pub(super) fn warning(state: &State, namespace: &str, spec: &PodSpec) -> Option<String> {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace))?;
    let labels = &namespace.metadata.labels;
    let level = Level::parse(labels.get(WARN)?)?;
    let is_refused = labels.get(ENFORCE).and_then(|level| Level::parse(level)) >= Some(level);
    violates(spec, level)
        .filter(|_| !is_refused)
        .map(|message| format!("would be refused: {message}"))
}

/// Existing pods of a namespace that violate its labels.
pub(super) fn outgrown(state: &State, namespace: &Namespace) -> Option<String> {
    let level = Level::parse(namespace.metadata.labels.get(ENFORCE)?)?;
    let pods = state.list::<Pod>(Some(&namespace.metadata.name));
    let pods = pods.filter(|pod| !pod.is_terminal() && violates(&pod.spec, level).is_some());
    let names: Vec<&str> = pods.map(|pod| pod.metadata.name.as_str()).take(10).collect();
    (!names.is_empty()).then(|| {
        format!(
            "pods that are there violate PodSecurity \"{}\" and cannot be made again: {}",
            level.as_str(),
            names.join(", ")
        )
    })
}

/// The violations, in Kubernetes' words.
fn violates(spec: &PodSpec, level: Level) -> Option<String> {
    let mut problems = Vec::new();
    if level >= Level::Baseline {
        baseline(spec, &mut problems);
    }
    if level >= Level::Restricted {
        restricted(spec, &mut problems);
    }
    (!problems.is_empty()).then(|| {
        format!(
            "violates PodSecurity \"{}:latest\": {}",
            level.as_str(),
            problems.join(", ")
        )
    })
}

fn baseline(spec: &PodSpec, problems: &mut Vec<String>) {
    let shared = [
        ("hostNetwork", spec.host_network),
        ("hostPID", spec.host_pid),
        ("hostIPC", spec.host_ipc),
    ];
    let shared: Vec<String> = shared
        .iter()
        .filter(|(_, set)| *set)
        .map(|(name, _)| format!("{name}=true"))
        .collect();
    if !shared.is_empty() {
        problems.push(format!("host namespaces ({})", shared.join(", ")));
    }
    containers(
        spec,
        problems,
        "privileged",
        "must not set securityContext.privileged=true",
        |_, context| context.privileged,
    );
    containers(
        spec,
        problems,
        "non-default capabilities",
        "must not add others than those that engines give anyway",
        |_, context| capabilities(context, true).any(|name| !USUAL_CAPABILITIES.contains(&name.as_str())),
    );
    let paths: Vec<&str> = spec
        .volumes
        .iter()
        .filter(|volume| volume.host_path.is_some())
        .map(|volume| volume.name.as_str())
        .collect();
    if !paths.is_empty() {
        problems.push(format!("hostPath volumes (volume {})", quoted(&paths)));
    }
    containers(
        spec,
        problems,
        "hostPort",
        "must not use a hostPort",
        |container, _| container.ports.iter().any(|port| port.host_port != 0),
    );
    containers(
        spec,
        problems,
        "host in probes and hooks",
        "must not name another host",
        |container, _| asks_others(container),
    );
    if is_unconfined(pod_profile(spec)) {
        problems.push("seccompProfile (pod must not set type Unconfined)".to_owned());
    }
    containers(
        spec,
        problems,
        "seccompProfile",
        "must not set type Unconfined",
        |_, context| is_unconfined(context.seccomp_profile.as_ref()),
    );
    let sysctls = spec.security_context.iter().flat_map(|context| &context.sysctls);
    let sysctls: Vec<&str> = sysctls
        .map(|sysctl| sysctl.name.as_str())
        .filter(|name| !SAFE_SYSCTLS.contains(&name.replace('/', ".").as_str()))
        .collect();
    if !sysctls.is_empty() {
        problems.push(format!("forbidden sysctls ({})", sysctls.join(", ")));
    }
}

fn restricted(spec: &PodSpec, problems: &mut Vec<String>) {
    let exports = spec.volumes.iter().filter(|volume| volume.nfs.is_some());
    let exports: Vec<&str> = exports.map(|volume| volume.name.as_str()).collect();
    if !exports.is_empty() {
        problems.push(format!(
            "restricted volume types (volume {} must be a claim, not nfs)",
            quoted(&exports)
        ));
    }
    containers(
        spec,
        problems,
        "allowPrivilegeEscalation != false",
        "must set securityContext.allowPrivilegeEscalation=false",
        |_, context| context.allow_privilege_escalation != Some(false),
    );
    containers(
        spec,
        problems,
        "unrestricted capabilities",
        "must set securityContext.capabilities.drop=[\"ALL\"], and add none but NET_BIND_SERVICE",
        |_, context| {
            !capabilities(context, false).any(|name| name == "ALL")
                || capabilities(context, true).any(|name| name != "NET_BIND_SERVICE")
        },
    );
    let pod = spec.security_context.as_deref();
    let pod_non_root = pod.and_then(|pod| pod.run_as_non_root);
    containers(
        spec,
        problems,
        "runAsNonRoot != true",
        "or the pod must set securityContext.runAsNonRoot=true",
        |_, context| context.run_as_non_root.or(pod_non_root) != Some(true),
    );
    if pod.and_then(|pod| pod.run_as_user) == Some(0) {
        problems.push("runAsUser=0 (pod must not set runAsUser=0)".to_owned());
    }
    containers(
        spec,
        problems,
        "runAsUser=0",
        "must not set runAsUser=0",
        |_, context| context.run_as_user == Some(0),
    );
    let has_profile = pod_profile(spec).is_some();
    containers(
        spec,
        problems,
        "seccompProfile",
        "or the pod must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"",
        |_, context| context.seccomp_profile.is_none() && !has_profile,
    );
}

/// Adds a violation if any container has it.
fn containers(
    spec: &PodSpec,
    problems: &mut Vec<String>,
    what: &str,
    must: &str,
    has: impl Fn(&Container, &SecurityContext) -> bool,
) {
    let default = SecurityContext::default();
    let names: Vec<&str> = spec
        .containers_with_ephemeral()
        .filter(|container| {
            has(
                container,
                container.security_context.as_deref().unwrap_or(&default),
            )
        })
        .map(|container| container.name.as_str())
        .collect();
    if !names.is_empty() {
        let containers = if names.len() == 1 {
            "container"
        } else {
            "containers"
        };
        problems.push(format!("{what} ({containers} {} {must})", quoted(&names)));
    }
}

fn quoted(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("{name:?}")).collect();
    names.join(", ")
}

/// The added or dropped capabilities, in upper case and without `CAP_`.
fn capabilities(context: &SecurityContext, added: bool) -> impl Iterator<Item = String> {
    let lists = context.capabilities.iter();
    let names = lists.flat_map(move |lists| if added { &lists.add } else { &lists.drop });
    names.map(|name| {
        let name = name.to_ascii_uppercase();
        name.strip_prefix("CAP_").map(str::to_owned).unwrap_or(name)
    })
}

fn pod_profile(spec: &PodSpec) -> Option<&SeccompProfile> {
    spec.security_context.as_ref()?.seccomp_profile.as_ref()
}

fn is_unconfined(profile: Option<&SeccompProfile>) -> bool {
    profile.is_some_and(|profile| profile.r#type == SeccompProfileType::Unconfined)
}

/// True if a probe or hook has a host of its own, which the node would connect to on the pod's behalf.
fn asks_others(container: &Container) -> bool {
    let probes = [
        &container.liveness_probe,
        &container.readiness_probe,
        &container.startup_probe,
    ];
    let probes = probes
        .into_iter()
        .flatten()
        .map(|probe| (&probe.http_get, &probe.tcp_socket));
    let hooks = container
        .lifecycle
        .iter()
        .flat_map(|hooks| [&hooks.post_start, &hooks.pre_stop]);
    let hooks = hooks.flatten().map(|hook| (&hook.http_get, &hook.tcp_socket));
    let mut hosts = probes.chain(hooks).flat_map(|(http, tcp)| {
        let http = http.iter().map(|action| action.host.as_str());
        http.chain(tcp.iter().map(|action| action.host.as_str()))
    });
    hosts.any(|host| !matches!(host, "" | "127.0.0.1" | "::1"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::{Value, json};
    use skep_api::admit::{Validation, decode};
    use skep_api::{Object, Resource};

    use super::*;

    fn spec(spec: &Value) -> PodSpec {
        let document =
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "a" }, "spec": spec });
        let object: Object = decode(document, Validation::Strict).unwrap().object;
        (*Pod::from_object(&object).unwrap().spec).clone()
    }

    #[test]
    fn a_careful_pod_passes_everywhere() {
        let careful = spec(&json!({
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "containers": [{ "name": "web", "image": "a:1", "securityContext": {
                "allowPrivilegeEscalation": false, "capabilities": { "drop": ["all"], "add": ["NET_BIND_SERVICE"] } } }],
            "volumes": [{ "name": "tmp", "emptyDir": {} }],
        }));
        assert_eq!(violates(&careful, Level::Restricted), None);
    }

    #[test]
    fn an_ordinary_pod_passes_the_baseline_alone() {
        let ordinary = spec(
            &json!({ "containers": [{ "name": "web", "image": "a:1" }, { "name": "log", "image": "a:1" }] }),
        );
        assert_eq!(violates(&ordinary, Level::Baseline), None);
        expect![[r#"violates PodSecurity "restricted:latest": allowPrivilegeEscalation != false (containers "web", "log" must set securityContext.allowPrivilegeEscalation=false), unrestricted capabilities (containers "web", "log" must set securityContext.capabilities.drop=["ALL"], and add none but NET_BIND_SERVICE), runAsNonRoot != true (containers "web", "log" or the pod must set securityContext.runAsNonRoot=true), seccompProfile (containers "web", "log" or the pod must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")"#]].assert_eq(&violates(&ordinary, Level::Restricted).unwrap());
    }

    #[test]
    fn what_reaches_the_node_is_named() {
        let bold = spec(&json!({
            "hostPID": true, "hostNetwork": true,
            "securityContext": { "sysctls": [{ "name": "kernel.msgmax", "value": "1" }], "seccompProfile": { "type": "Unconfined" } },
            "containers": [
                { "name": "a", "image": "a:1", "securityContext": { "privileged": true, "capabilities": { "add": ["SYS_ADMIN"] } } },
                { "name": "b", "image": "a:1", "ports": [{ "containerPort": 80 }],
                  "livenessProbe": { "tcpSocket": { "port": 1, "host": "10.0.0.1" } } },
            ],
            "volumes": [{ "name": "root", "hostPath": { "path": "/" } }],
        }));
        assert_eq!(violates(&bold, Level::Privileged), None);
        expect![[r#"violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true, hostPID=true), privileged (container "a" must not set securityContext.privileged=true), non-default capabilities (container "a" must not add others than those that engines give anyway), hostPath volumes (volume "root"), hostPort (container "b" must not use a hostPort), host in probes and hooks (container "b" must not name another host), seccompProfile (pod must not set type Unconfined), forbidden sysctls (kernel.msgmax)"#]].assert_eq(&violates(&bold, Level::Baseline).unwrap());
    }
}
