//! Controls on seccomp, AppArmor and SELinux.

use skep_api::{
    AppArmorProfile, AppArmorProfileType, SELinuxOptions, SeccompProfile, SeccompProfileType,
    SecurityLevel::{Baseline, Restricted},
    SecurityVersion,
};

use super::{Control, contexts, contexts_mut, pod_and_contexts};

/// Before v1.19 Kubernetes checks annotations in place of the field; here the field counts in every version.
pub(super) const SECCOMP_NOT_DISABLED: Control = Control {
    name: "seccompProfile",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        pod_and_contexts(
            spec,
            "must not set securityContext.seccompProfile.type to \"Unconfined\"",
            |pod| pod.seccomp_profile.iter().any(disables_seccomp),
            |context| context.seccomp_profile.iter().any(disables_seccomp),
        )
    },
    fix: |spec, _| {
        if let Some(pod) = &mut spec.security_context {
            pod.seccomp_profile.take_if(|one| disables_seccomp(one));
        }
        for context in contexts_mut(spec) {
            context.seccomp_profile.take_if(|one| disables_seccomp(one));
        }
    },
};

pub(super) const SECCOMP_STATED: Control = Control {
    name: "seccompProfile",
    level: Restricted,
    since: SecurityVersion(19),
    check: |spec, _| {
        let requirement =
            "or the pod must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"";
        let is_inherited = spec
            .security_context
            .iter()
            .any(|pod| pod.seccomp_profile.is_some());
        contexts(spec, requirement, |context| {
            context.seccomp_profile.is_none() && !is_inherited
        })
    },
    fix: |spec, _| {
        spec.security_context.get_or_insert_default().seccomp_profile = Some(SeccompProfile::default());
    },
};

pub(super) const APPARMOR: Control = Control {
    name: "forbidden AppArmor profile",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        pod_and_contexts(
            spec,
            "must not set securityContext.appArmorProfile.type to \"Unconfined\"",
            |pod| pod.app_armor_profile.iter().any(disables_apparmor),
            |context| context.app_armor_profile.iter().any(disables_apparmor),
        )
    },
    fix: |spec, _| {
        if let Some(pod) = &mut spec.security_context {
            pod.app_armor_profile.take_if(|one| disables_apparmor(one));
        }
        for context in contexts_mut(spec) {
            context.app_armor_profile.take_if(|one| disables_apparmor(one));
        }
    },
};

pub(super) const SELINUX: Control = Control {
    name: "seLinuxOptions",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, version| {
        pod_and_contexts(
            spec,
            "must not set an SELinux user or role, or a type that is not for containers",
            |pod| pod.se_linux_options.iter().any(|one| is_custom(one, version)),
            |context| context.se_linux_options.iter().any(|one| is_custom(one, version)),
        )
    },
    fix: |spec, version| {
        if let Some(pod) = &mut spec.security_context {
            pod.se_linux_options.take_if(|one| is_custom(one, version));
        }
        for context in contexts_mut(spec) {
            context.se_linux_options.take_if(|one| is_custom(one, version));
        }
    },
};

fn disables_seccomp(profile: &SeccompProfile) -> bool {
    profile.r#type == SeccompProfileType::Unconfined
}

fn disables_apparmor(profile: &AppArmorProfile) -> bool {
    profile.r#type == AppArmorProfileType::Unconfined
}

fn is_custom(options: &SELinuxOptions, version: SecurityVersion) -> bool {
    let is_for_containers = match options.r#type.as_str() {
        "" | "container_t" | "container_init_t" | "container_kvm_t" => true,
        "container_engine_t" => version >= SecurityVersion(31),
        _ => false,
    };
    !(is_for_containers && options.user.is_empty() && options.role.is_empty())
}
