//! Controls on users and capabilities.

use skep_api::{
    NON_ROOT_ID, PodSpec, SecurityContext,
    SecurityLevel::{Baseline, Restricted},
    SecurityVersion,
};

use super::{Control, added, capability, containers_mut, contexts, contexts_mut, pod_and_contexts};

const BASELINE_CAPABILITIES: &[&str] = &[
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
const RESTRICTED_CAPABILITIES: &[&str] = &["NET_BIND_SERVICE"];

pub(super) const PRIVILEGED: Control = Control {
    name: "privileged",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        contexts(spec, "must not set securityContext.privileged=true", |context| {
            context.privileged == Some(true)
        })
    },
    fix: |spec, _| contexts_mut(spec).for_each(|context| _ = context.privileged.take_if(|is| *is)),
};

pub(super) const DEFAULT_CAPABILITIES: Control = Control {
    name: "non-default capabilities",
    level: Baseline,
    since: SecurityVersion(0),
    check: |spec, _| {
        let stated = spec
            .containers_with_ephemeral()
            .filter_map(|one| one.security_context.as_deref());
        let mut names: Vec<&str> = stated
            .flat_map(|context| beyond(context, BASELINE_CAPABILITIES))
            .collect();
        names.sort_unstable();
        names.dedup();
        let requirement = format!(
            "must not include {} in securityContext.capabilities.add",
            names.join(", ")
        );
        contexts(spec, &requirement, |context| {
            beyond(context, BASELINE_CAPABILITIES).next().is_some()
        })
    },
    fix: |spec, _| keep_only(spec, BASELINE_CAPABILITIES),
};

pub(super) const NO_CAPABILITIES: Control = Control {
    name: "unrestricted capabilities",
    level: Restricted,
    since: SecurityVersion(22),
    check: |spec, _| {
        let requirement =
            "must set securityContext.capabilities.drop=[\"ALL\"], and add none but NET_BIND_SERVICE";
        contexts(spec, requirement, |context| {
            let mut dropped = context.capabilities.iter().flat_map(|lists| &lists.drop);
            !dropped.any(|name| capability(name) == "ALL")
                || beyond(context, RESTRICTED_CAPABILITIES).next().is_some()
        })
    },
    fix: |spec, _| {
        keep_only(spec, RESTRICTED_CAPABILITIES);
        for container in containers_mut(spec) {
            let context = container.security_context.get_or_insert_default();
            context.capabilities.get_or_insert_default().drop = vec!["ALL".to_owned()];
        }
    },
};

pub(super) const ESCALATION: Control = Control {
    name: "allowPrivilegeEscalation != false",
    level: Restricted,
    since: SecurityVersion(8),
    check: |spec, _| {
        contexts(
            spec,
            "must set securityContext.allowPrivilegeEscalation=false",
            |context| context.allow_privilege_escalation != Some(false),
        )
    },
    fix: |spec, _| {
        for container in containers_mut(spec) {
            let context = container.security_context.get_or_insert_default();
            context.allow_privilege_escalation = Some(false);
        }
    },
};

pub(super) const USER: Control = Control {
    name: "runAsUser=0",
    level: Restricted,
    since: SecurityVersion(23),
    check: |spec, _| {
        pod_and_contexts(
            spec,
            "must not set runAsUser=0",
            |pod| pod.run_as_user == Some(0),
            |context| context.run_as_user == Some(0),
        )
    },
    fix: |spec, _| run_as_non_root(spec),
};

pub(super) const NON_ROOT: Control = Control {
    name: "runAsNonRoot != true",
    level: Restricted,
    since: SecurityVersion(0),
    check: |spec, _| {
        let inherited = spec.security_context.as_ref().and_then(|pod| pod.run_as_non_root);
        let unstated = || {
            contexts(
                spec,
                "or the pod must set securityContext.runAsNonRoot=true",
                |context| context.run_as_non_root.or(inherited).is_none(),
            )
        };
        pod_and_contexts(
            spec,
            "must not set securityContext.runAsNonRoot=false",
            |pod| pod.run_as_non_root == Some(false),
            |context| context.run_as_non_root == Some(false),
        )
        .or_else(unstated)
    },
    fix: |spec, _| run_as_non_root(spec),
};

/// States a user too: the image's own is unknown here, and root would not start.
fn run_as_non_root(spec: &mut PodSpec) {
    let pod = spec.security_context.get_or_insert_default();
    pod.run_as_non_root = Some(true);
    pod.run_as_user = pod.run_as_user.filter(|id| *id != 0).or(Some(NON_ROOT_ID));
    for context in contexts_mut(spec) {
        context.run_as_non_root.take_if(|non_root| !*non_root);
        context.run_as_user.take_if(|id| *id == 0);
    }
}

fn beyond<'a>(context: &'a SecurityContext, allowed: &'static [&str]) -> impl Iterator<Item = &'a str> {
    added(context)
        .map(String::as_str)
        .filter(|name| !allowed.contains(&capability(name).as_str()))
}

fn keep_only(spec: &mut PodSpec, allowed: &[&str]) {
    for lists in contexts_mut(spec).filter_map(|context| context.capabilities.as_mut()) {
        lists
            .add
            .retain(|name| allowed.contains(&capability(name).as_str()));
    }
}
