//! A container's security context, in the engine's terms.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{
    AppArmorProfileType, Capabilities, Container, Pod, SELinuxOptions, SeccompProfile, SeccompProfileType,
    kubernetes,
};

use super::SpecError;

/// The beginnings of the kernel settings that each namespace has for itself.
const NAMESPACED_SYSCTLS: [&str; 6] = [
    "net.",
    "kernel.shm",
    "kernel.msg",
    "kernel.sem",
    "fs.mqueue.",
    "kernel.domainname",
];

/// The file of the Localhost seccomp profile that this container wants, below the node's `seccomp` directory.
pub fn localhost_profile<'a>(pod: &'a Pod, container: &'a Container) -> Option<&'a str> {
    seccomp(pod, container)
        .filter(|profile| profile.r#type == SeccompProfileType::Localhost)
        .map(|profile| profile.localhost_profile.as_str())
}

/// Security options of the engine. A privileged container has no seccomp filter whatever it requests, as everywhere.
pub(super) fn options(
    pod: &Pod,
    container: &Container,
    profile: Option<&str>,
) -> Result<Vec<String>, SpecError> {
    let context = container.security_context.clone().unwrap_or_default();
    let mut options = Vec::new();
    if context.allow_privilege_escalation == Some(false) {
        options.push("no-new-privileges".to_owned());
    }
    match seccomp(pod, container) {
        None => {}
        Some(wanted) => match wanted.r#type {
            SeccompProfileType::RuntimeDefault => {}
            SeccompProfileType::Unconfined => options.push("seccomp=unconfined".to_owned()),
            SeccompProfileType::Localhost => {
                let text =
                    profile.ok_or_else(|| SpecError::NoSeccompProfile(wanted.localhost_profile.clone()))?;
                options.push(format!("seccomp={}", text.trim_start_matches('\u{feff}')));
            }
        },
    }
    options.extend(security_modules(pod, container)?);
    Ok(options)
}

/// The options for AppArmor and SELinux.
fn security_modules(pod: &Pod, container: &Container) -> Result<Vec<String>, SpecError> {
    let own = container.security_context.clone().unwrap_or_default();
    let inherited = pod.spec.security_context.clone().unwrap_or_default();
    let profile = own
        .app_armor_profile
        .or(inherited.app_armor_profile)
        .unwrap_or_default();
    let apparmor = match profile.r#type {
        AppArmorProfileType::RuntimeDefault => None,
        AppArmorProfileType::Unconfined => Some("apparmor=unconfined".to_owned()),
        AppArmorProfileType::Localhost if matches!(profile.localhost_profile.trim(), "" | "unconfined") => {
            return Err(SpecError::UnconfinedProfile);
        }
        AppArmorProfileType::Localhost => Some(format!("apparmor={}", profile.localhost_profile)),
    };
    let label = own.se_linux_options.or(inherited.se_linux_options);
    let parts = label.iter().flat_map(SELinuxOptions::parts);
    let labels = parts.map(|(part, value)| format!("label={part}:{value}"));
    Ok(labels.chain(apparmor).collect())
}

/// Names as the engine wants them: upper case, without `CAP_`, sorted, each once. Unknown ones, which it refuses, are left out.
pub(super) fn capabilities(names: &[String]) -> Vec<String> {
    let names: BTreeSet<&str> = names
        .iter()
        .filter_map(|name| Capabilities::plain(name))
        .collect();
    names.into_iter().map(str::to_owned).collect()
}

/// The names among a container's capabilities that Linux does not have.
pub fn unknown_capabilities(container: &Container) -> Vec<&str> {
    let context = container.security_context.as_deref();
    let stated = context.and_then(|context| context.capabilities.as_ref());
    let names = stated
        .iter()
        .flat_map(|stated| stated.add.iter().chain(&stated.drop));
    names
        .map(String::as_str)
        .filter(|name| Capabilities::plain(name).is_none())
        .collect()
}

/// False for a kernel setting of the whole node.
pub fn is_namespaced_sysctl(name: &str) -> bool {
    NAMESPACED_SYSCTLS.iter().any(|prefix| name.starts_with(prefix))
}

/// Why the node refuses one of the pod's kernel settings. `allowed` has the unsafe ones that it takes.
pub fn forbidden_sysctl(pod: &Pod, allowed: &[String]) -> Option<String> {
    pod.spec
        .security_context
        .as_ref()?
        .sysctls
        .iter()
        .find_map(|sysctl| {
            let name = sysctl.name.replace('/', ".");
            if !is_namespaced_sysctl(&name) {
                return Some(format!("the sysctl {name} would be set for the whole node"));
            }
            let covers = |pattern: &String| {
                pattern
                    .strip_suffix('*')
                    .map_or(*pattern == name, |prefix| name.starts_with(prefix))
            };
            let is_allowed = sysctl.is_safe_in(kubernetes::MINOR) || allowed.iter().any(covers);
            (!is_allowed)
                .then(|| format!("the sysctl {name} is not among the node's --allowed-unsafe-sysctls"))
        })
}

/// True if the container or its pod states a seccomp profile.
pub fn has_seccomp_profile(pod: &Pod, container: &Container) -> bool {
    seccomp(pod, container).is_some()
}

/// Kernel settings of the pod's own namespaces; those of the node's are refused.
pub(super) fn sysctls(pod: &Pod) -> Result<BTreeMap<String, String>, SpecError> {
    let Some(context) = &pod.spec.security_context else {
        return Ok(BTreeMap::new());
    };
    let mut sysctls = BTreeMap::new();
    for sysctl in &context.sysctls {
        let name = sysctl.name.replace('/', ".");
        let of_network = name.starts_with("net.");
        if (of_network && pod.spec.host_network) || (!of_network && pod.spec.host_ipc) {
            return Err(SpecError::HostSysctl(name));
        }
        sysctls.insert(name, sysctl.value.clone());
    }
    Ok(sysctls)
}

fn seccomp<'a>(pod: &'a Pod, container: &'a Container) -> Option<&'a SeccompProfile> {
    let own = container
        .security_context
        .as_ref()
        .and_then(|context| context.seccomp_profile.as_ref());
    own.or_else(|| {
        pod.spec
            .security_context
            .as_ref()
            .and_then(|context| context.seccomp_profile.as_ref())
    })
}
