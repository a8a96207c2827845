//! The roles and bindings of Kubernetes that charts bind and programs rely on, with the same permissions.

use skep_api::{
    ClusterRole, ClusterRoleBinding, Kind, Object, PolicyRule, RBAC_GROUP, Role, RoleRef, Subject,
};
use skep_state::{Change, State};

use crate::{
    bootstrap_role::{READ, metadata, role},
    controllers,
    rbac::{OF_ANYBODY, OF_AUTHENTICATED},
    rule::{on_paths, on_resources},
};

/// The first format in which clusters have them.
pub(crate) const SINCE: u32 = 8;

const ISSUER_DISCOVERY: &str = "system:service-account-issuer-discovery";
const SCHEDULER: &str = "system:kube-scheduler";
const AUTHENTICATED: &str = "system:authenticated";

/// Each binds the cluster role of its own name to subjects of one kind.
const BINDINGS: [(&str, &str, &[&str]); 8] = [
    ("cluster-admin", Subject::GROUP, &["system:masters"]),
    ("system:basic-user", Subject::GROUP, &[AUTHENTICATED]),
    ("system:discovery", Subject::GROUP, &[AUTHENTICATED]),
    (SCHEDULER, Subject::USER, &[SCHEDULER]),
    ("system:monitoring", Subject::GROUP, &["system:monitoring"]),
    (
        "system:public-info-viewer",
        Subject::GROUP,
        &[AUTHENTICATED, "system:unauthenticated"],
    ),
    (ISSUER_DISCOVERY, Subject::GROUP, &["system:serviceaccounts"]),
    ("system:volume-scheduler", Subject::USER, &[SCHEDULER]),
];

pub(crate) fn cluster_roles() -> Vec<ClusterRole> {
    let [discovery, reviews @ ..] = &*OF_AUTHENTICATED;
    let issuer = "/.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks /openid/v1/jwks/";
    let classes = || on_resources(READ, "storage.k8s.io", "storageclasses");
    let of_kubelets =
        "nodes/configz nodes/healthz nodes/log nodes/metrics nodes/pods nodes/proxy nodes/stats";
    vec![
        role("system:basic-user", reviews.to_vec()),
        role(
            "system:discovery",
            [&OF_ANYBODY[..], std::slice::from_ref(discovery)].concat(),
        ),
        role(
            "system:kube-dns",
            vec![on_resources("list watch", "", "endpoints services")],
        ),
        role(SCHEDULER, scheduler()),
        role(
            "system:kubelet-api-admin",
            vec![
                on_resources("get list watch proxy", "", "nodes"),
                on_resources("*", "", of_kubelets),
            ],
        ),
        role(
            "system:node-problem-detector",
            vec![
                on_resources("get", "", "nodes"),
                on_resources("patch", "", "nodes/status"),
                events(),
            ],
        ),
        role(
            "system:persistent-volume-provisioner",
            vec![
                on_resources("create delete get list watch", "", "persistentvolumes"),
                on_resources("get list update watch", "", "persistentvolumeclaims"),
                classes(),
                on_resources("watch", "", "events"),
                events(),
            ],
        ),
        role("system:public-info-viewer", OF_ANYBODY.to_vec()),
        role(ISSUER_DISCOVERY, vec![on_paths("get", issuer)]),
        role(
            "system:volume-scheduler",
            vec![
                on_resources(
                    "get list patch update watch",
                    "",
                    "persistentvolumeclaims persistentvolumes",
                ),
                classes(),
            ],
        ),
    ]
}

/// Creates the missing bindings, and the role that lets webhooks and schedulers start.
pub(crate) fn missing_others(state: &State) -> Vec<Change> {
    let reader = Role {
        metadata: metadata("kube-system", "extension-apiserver-authentication-reader"),
        rules: vec![named(
            "extension-apiserver-authentication",
            on_resources(READ, "", "configmaps"),
        )],
    };
    let objects = BINDINGS
        .into_iter()
        .map(binding)
        .chain(controllers::bindings().map(Object::from))
        .chain([reader.into()]);
    objects
        .filter(|object| state.object(object.kind(), &object.key()).is_none())
        .map(Change::create)
        .collect()
}

fn binding((name, kind, subjects): (&str, &str, &[&str])) -> Object {
    let subject = |name: &&str| Subject {
        kind: kind.to_owned(),
        api_group: RBAC_GROUP.to_owned(),
        name: (*name).to_owned(),
        ..Subject::default()
    };
    let binding = ClusterRoleBinding {
        metadata: metadata("", name),
        subjects: subjects.iter().map(subject).collect(),
        role_ref: RoleRef {
            api_group: RBAC_GROUP.to_owned(),
            kind: Kind::ClusterRole.as_str().to_owned(),
            name: name.to_owned(),
        },
    };
    binding.into()
}

fn scheduler() -> Vec<PolicyRule> {
    vec![
        events(),
        on_resources("create", "coordination.k8s.io", "leases"),
        named(
            "kube-scheduler",
            on_resources("get list update watch", "coordination.k8s.io", "leases"),
        ),
        on_resources(
            READ,
            "",
            "namespaces nodes persistentvolumeclaims persistentvolumes replicationcontrollers services",
        ),
        on_resources("delete get list watch", "", "pods"),
        on_resources("create", "", "bindings pods/binding"),
        on_resources("patch update", "", "pods/status"),
        on_resources(READ, "apps", "replicasets statefulsets"),
        on_resources(READ, "policy", "poddisruptionbudgets"),
        on_resources(
            READ,
            "storage.k8s.io",
            "csidrivers csinodes csistoragecapacities volumeattachments",
        ),
        on_resources("create", "authentication.k8s.io", "tokenreviews"),
        on_resources("create", "authorization.k8s.io", "subjectaccessreviews"),
        on_resources(READ, "resource.k8s.io", "deviceclasses resourceslices"),
        on_resources(
            "get list patch update watch",
            "resource.k8s.io",
            "resourceclaims resourceclaims/status",
        ),
        on_resources("create delete", "resource.k8s.io", "resourceclaims"),
        on_resources("update", "", "pods/finalizers"),
    ]
}

fn events() -> PolicyRule {
    let mut rule = on_resources("create patch update", "", "events");
    rule.api_groups.push("events.k8s.io".to_owned());
    rule
}

fn named(name: &str, rule: PolicyRule) -> PolicyRule {
    PolicyRule {
        resource_names: vec![name.to_owned()],
        ..rule
    }
}
