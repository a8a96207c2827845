//! The service accounts under which Kubernetes' controllers write, and their roles. Policies and webhooks see these.

use skep_api::{ClusterRole, ClusterRoleBinding, Kind, ObjectKey, RBAC_GROUP, RoleRef, Subject};

use crate::{
    User,
    bootstrap_role::{READ, metadata, role},
    rule::on_resources,
};

const NAMESPACE: &str = "kube-system";

/// The kind of a pod's owner, and the account of its controller.
const ACCOUNTS: [(Kind, &str); 5] = [
    (Kind::DaemonSet, "daemon-set-controller"),
    (Kind::Job, "job-controller"),
    (Kind::ReplicaSet, REPLICA_SETS),
    (Kind::ReplicationController, "replication-controller"),
    (Kind::StatefulSet, "statefulset-controller"),
];

/// The accounts that a cloud controller manager uses with `--use-service-account-credentials`, with their verbs and resources.
const OF_CLOUDS: [(&str, &[(&str, &str)]); 3] = [
    (
        "node-controller",
        &[
            ("delete get list patch update watch", "nodes"),
            ("patch update", "nodes/status pods/status"),
            ("delete get list watch", "pods"),
        ],
    ),
    (
        "route-controller",
        &[("list watch", "nodes"), ("patch", "nodes/status")],
    ),
    (
        "service-controller",
        &[
            (READ, "services"),
            ("patch update", "services/status"),
            ("list watch", "nodes"),
        ],
    ),
];

const REPLICA_SETS: &str = "replicaset-controller";

/// The user that creates the pods of a workload of this kind.
pub(crate) fn creator_of_pods(workload: &str) -> User {
    let owner = match workload {
        "CronJob" => "Job",
        other => other,
    };
    let account = ACCOUNTS.iter().find(|(kind, _)| kind.as_str() == owner);
    let name = account.map_or(REPLICA_SETS, |(_, name)| *name);
    User::of_service_account(&ObjectKey::new(NAMESPACE, name))
}

/// The user of a controller. Those with a counterpart in Kubernetes have its account.
pub(crate) fn user_of(controller: &str) -> User {
    let account = match controller {
        "default-scheduler" => return User::new("system:kube-scheduler", Vec::new()),
        "daemonset-controller" => "daemon-set-controller",
        "endpoints-controller" => "endpoint-controller",
        "endpointslice-mirroring-controller" => "endpointslicemirroring-controller",
        "garbage-collector-controller" => "generic-garbage-collector",
        "job-pod-controller" => "job-controller",
        "persistentvolume-binder" | "persistentvolume-controller" => "persistent-volume-binder",
        "service-lb-controller" => "service-controller",
        "serviceaccount-controller" => "service-account-controller",
        other => other,
    };
    User::of_service_account(&ObjectKey::new(NAMESPACE, account))
}

/// A role for each account, with the rights on pods and on its own kind.
pub(crate) fn roles() -> impl Iterator<Item = ClusterRole> {
    let of_workloads = ACCOUNTS.into_iter().map(|(kind, account)| {
        let (group, plural) = (kind.group(), kind.plural());
        let rules = vec![
            on_resources("create delete list patch watch", "", "pods"),
            on_resources(READ, group, plural),
            on_resources("update", group, &format!("{plural}/finalizers {plural}/status")),
            on_resources("create patch update", "", "events"),
        ];
        role(&role_name(account), rules)
    });
    let of_clouds = OF_CLOUDS.into_iter().map(|(account, rules)| {
        let rules = rules.iter().chain(&[("create patch update", "events")]);
        let rules = rules.map(|(verbs, resources)| on_resources(verbs, "", resources));
        role(&role_name(account), rules.collect())
    });
    of_workloads.chain(of_clouds)
}

pub(crate) fn bindings() -> impl Iterator<Item = ClusterRoleBinding> {
    let accounts = ACCOUNTS.map(|(_, account)| account).into_iter();
    accounts
        .chain(OF_CLOUDS.map(|(account, _)| account))
        .map(|account| ClusterRoleBinding {
            metadata: metadata("", &role_name(account)),
            subjects: vec![Subject {
                kind: Subject::SERVICE_ACCOUNT.to_owned(),
                name: account.to_owned(),
                namespace: NAMESPACE.to_owned(),
                ..Subject::default()
            }],
            role_ref: RoleRef {
                api_group: RBAC_GROUP.to_owned(),
                kind: Kind::ClusterRole.as_str().to_owned(),
                name: role_name(account),
            },
        })
}

fn role_name(account: &str) -> String {
    format!("system:controller:{account}")
}
