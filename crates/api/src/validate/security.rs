//! Validates security contexts of pods and containers.

use std::collections::BTreeSet;

use crate::{
    AppArmorProfile, AppArmorProfileType, Capabilities, Container, OsName, PodSpec, ProcMountType,
    SELinuxOptions, SeccompProfile, SeccompProfileType, SecurityContext, Sysctl,
    WindowsSecurityContextOptions, errors::Errors, names, path::Path,
};

use super::meta;

/// The highest user or group id.
const ID_MAX: i64 = i32::MAX as i64;

/// Linux capabilities, without the prefix `CAP_`.
const CAPABILITIES: [&str; 41] = [
    "AUDIT_CONTROL",
    "AUDIT_READ",
    "AUDIT_WRITE",
    "BLOCK_SUSPEND",
    "BPF",
    "CHECKPOINT_RESTORE",
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "IPC_LOCK",
    "IPC_OWNER",
    "KILL",
    "LEASE",
    "LINUX_IMMUTABLE",
    "MAC_ADMIN",
    "MAC_OVERRIDE",
    "MKNOD",
    "NET_ADMIN",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_RAW",
    "PERFMON",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYSLOG",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_CHROOT",
    "SYS_MODULE",
    "SYS_NICE",
    "SYS_PACCT",
    "SYS_PTRACE",
    "SYS_RAWIO",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "WAKE_ALARM",
];

impl Capabilities {
    /// The name in upper case and without the prefix, as engines accept it either way; `None` if Linux has no such capability.
    pub fn plain(name: &str) -> Option<&'static str> {
        let name = name.to_ascii_uppercase();
        let name = name.strip_prefix("CAP_").unwrap_or(&name);
        CAPABILITIES
            .into_iter()
            .chain(["ALL"])
            .find(|known| *known == name)
    }
}

/// Checks the security context of the pod spec found at `path`.
pub(super) fn pod(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if spec.share_process_namespace == Some(true) && spec.host_pid {
        errors.invalid(
            &path.field("shareProcessNamespace"),
            "may not be set along with hostPID",
        );
    }
    if spec.host_users == Some(false) && (spec.host_network || spec.host_pid || spec.host_ipc) {
        errors.forbidden(
            &path.field("hostUsers"),
            "may not be false along with hostNetwork, hostPID or hostIPC",
        );
    }
    let Some(context) = &spec.security_context else {
        return;
    };
    let path = path.field("securityContext");
    ids(context.run_as_user, context.run_as_group, &path, errors);
    id(context.fs_group, &path.field("fsGroup"), errors);
    let groups = path.field("supplementalGroups");
    for (index, group) in context.supplemental_groups.iter().enumerate() {
        id(Some(*group), &groups.index(index), errors);
    }
    if let Some(profile) = &context.seccomp_profile {
        seccomp(profile, &path.field("seccompProfile"), errors);
    }
    if let Some(profile) = &context.app_armor_profile {
        apparmor(profile, &path.field("appArmorProfile"), errors);
    }
    if let Some(options) = &context.se_linux_options {
        selinux(options, &path.field("seLinuxOptions"), errors);
    }
    windows(
        context.windows_options.as_deref(),
        spec,
        &path.field("windowsOptions"),
        errors,
    );
    sysctls(spec, &context.sysctls, &path.field("sysctls"), errors);
}

/// Checks a container's security context, and its combination with the pod's.
pub(super) fn container(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let context = container.security_context.clone().unwrap_or_default();
    ids(context.run_as_user, context.run_as_group, path, errors);
    if let Some(profile) = &context.seccomp_profile {
        seccomp(profile, &path.field("seccompProfile"), errors);
    }
    if let Some(profile) = &context.app_armor_profile {
        apparmor(profile, &path.field("appArmorProfile"), errors);
    }
    if let Some(options) = &context.se_linux_options {
        selinux(options, &path.field("seLinuxOptions"), errors);
    }
    if context.proc_mount == Some(ProcMountType::Unmasked) && spec.host_users != Some(false) {
        errors.invalid(
            &path.field("procMount"),
            "may be Unmasked only where hostUsers is false",
        );
    }
    windows(
        context.windows_options.as_deref(),
        spec,
        &path.field("windowsOptions"),
        errors,
    );
    let capabilities = context.capabilities.clone().unwrap_or_default();
    check_capabilities(&capabilities, &path.field("capabilities"), errors);
    escalation(
        &context,
        &capabilities,
        &path.field("allowPrivilegeEscalation"),
        errors,
    );
    let pod = spec.security_context.clone().unwrap_or_default();
    let user = context.run_as_user.or(pod.run_as_user);
    if user == Some(0) && context.run_as_non_root.or(pod.run_as_non_root) == Some(true) {
        errors.warn(
            &path.field("runAsUser"),
            "0 is root, and runAsNonRoot is true: the container will not start",
        );
    }
}

fn windows(
    options: Option<&WindowsSecurityContextOptions>,
    spec: &PodSpec,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    let Some(options) = options else { return };
    if spec.os.as_ref().is_some_and(|os| os.name == OsName::Linux) {
        errors.forbidden(path, "must be left out where os.name is linux");
    }
    if let Some(name) = &options.gmsa_credential_spec_name {
        errors.about(
            &path.field("gmsaCredentialSpecName"),
            name,
            names::dns_subdomain(name),
        );
    }
    for (field, text) in [
        ("gmsaCredentialSpec", &options.gmsa_credential_spec),
        ("runAsUserName", &options.run_as_user_name),
    ] {
        text.iter()
            .for_each(|text| meta::required(text, &path.field(field), errors));
    }
    if options.host_process == Some(true) && !spec.host_network {
        errors.invalid(&path.field("hostProcess"), "needs hostNetwork");
    }
}

fn ids(user: Option<i64>, group: Option<i64>, path: &Path<'_>, errors: &mut Errors) {
    id(user, &path.field("runAsUser"), errors);
    id(group, &path.field("runAsGroup"), errors);
}

fn id(id: Option<i64>, path: &Path<'_>, errors: &mut Errors) {
    if let Some(id) = id {
        meta::between(id, 0, ID_MAX, path, errors);
    }
}

fn escalation(context: &SecurityContext, capabilities: &Capabilities, path: &Path<'_>, errors: &mut Errors) {
    if context.allow_privilege_escalation != Some(false) {
        return;
    }
    if context.privileged == Some(true) {
        errors.invalid(path, "may not be false where privileged is true");
    }
    if capabilities.add.iter().any(|name| name == "CAP_SYS_ADMIN") {
        errors.invalid(
            path,
            "may not be false where the capability CAP_SYS_ADMIN is added",
        );
    }
}

fn check_capabilities(capabilities: &Capabilities, path: &Path<'_>, errors: &mut Errors) {
    for (field, names) in [("add", &capabilities.add), ("drop", &capabilities.drop)] {
        let list = path.field(field);
        for (index, name) in names.iter().enumerate() {
            if Capabilities::plain(name).is_none() {
                errors.warn(&list.index(index), format!("`{name}` is not a capability"));
            }
        }
    }
}

fn seccomp(profile: &SeccompProfile, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("localhostProfile");
    if profile.r#type == SeccompProfileType::Localhost {
        meta::required(&profile.localhost_profile, &path, errors);
        meta::relative_path(&profile.localhost_profile, &path, errors);
    } else if !profile.localhost_profile.is_empty() {
        errors.forbidden(&path, "must be left out unless the type is Localhost");
    }
}

fn apparmor(profile: &AppArmorProfile, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("localhostProfile");
    if profile.r#type == AppArmorProfileType::Localhost {
        if let Some(problem) = AppArmorProfile::name_problem(&profile.localhost_profile) {
            errors.invalid(&path, problem);
        }
    } else if !profile.localhost_profile.is_empty() {
        errors.forbidden(&path, "must be left out unless the type is Localhost");
    }
}

fn selinux(options: &SELinuxOptions, path: &Path<'_>, errors: &mut Errors) {
    for (field, value) in options.parts() {
        let marks = if field == "level" { "-.,:" } else { "-._" };
        if value.len() > 255
            || !value
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || marks.contains(c))
        {
            errors.invalid(
                &path.field(field),
                format!("must be at most 255 letters, digits and `{marks}`"),
            );
        }
    }
}

fn sysctls(spec: &PodSpec, sysctls: &[Sysctl], path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, sysctl) in sysctls.iter().enumerate() {
        let path = path.index(index);
        let path = path.field("name");
        let name = sysctl.name.replace('/', ".");
        if !is_sysctl(&name) {
            errors.invalid(
                &path,
                format!("`{}` is not a setting such as net.core.somaxconn", sysctl.name),
            );
        }
        if spec.host_network && name.starts_with("net.") {
            errors.invalid(&path, format!("`{name}` may not be set on the node's network"));
        }
        let is_ipc = ["kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."]
            .iter()
            .any(|part| name.starts_with(part));
        if spec.host_ipc && is_ipc {
            errors.invalid(&path, format!("`{name}` may not be set where hostIPC is true"));
        }
        if !seen.insert(name.clone()) {
            errors.duplicate(&path, &name);
        }
    }
}

fn is_sysctl(name: &str) -> bool {
    let part = |part: &str| {
        let ends = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        part.starts_with(ends)
            && part.ends_with(ends)
            && part.chars().all(|c| ends(c) || matches!(c, '-' | '_'))
    };
    name.len() <= 253 && name.split('.').all(part)
}
