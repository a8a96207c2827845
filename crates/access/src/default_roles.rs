//! The cluster roles that every cluster has.

use skep_api::{AggregationRule, ClusterRole, Kind, LabelSelector, PolicyRule, RBAC_GROUP};
use skep_state::{Change, State};

use crate::{
    bootstrap_role::{AUTOUPDATE, READ, role},
    controllers,
    rule::{self, on_paths, on_resources},
    standard_roles,
};

const WRITE: &str = "create update patch delete deletecollection";

/// Resources by API group. A row is a rule, which existing clusters get if they lack it: new resources go into new rows.
type Resources = &'static [(&'static str, &'static str)];

/// Read by `view`, written by `edit`.
const WORKLOADS: Resources = &[
    (
        "",
        "configmaps events persistentvolumeclaims pods serviceaccounts services",
    ),
    (
        "apps",
        "daemonsets deployments deployments/scale replicasets replicasets/scale statefulsets statefulsets/scale",
    ),
    ("", "replicationcontrollers replicationcontrollers/scale"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs jobs"),
    ("bitnami.com", "sealedsecrets"),
    ("cert-manager.io", "certificates issuers"),
    ("external-secrets.io", "externalsecrets secretstores"),
    ("generators.external-secrets.io", "passwords"),
    ("events.k8s.io", "events"),
    (
        "gateway.networking.k8s.io",
        "backendtlspolicies gateways grpcroutes httproutes referencegrants tcproutes tlsroutes udproutes",
    ),
    ("k8s.cni.cncf.io", "network-attachment-definitions"),
    ("networking.k8s.io", "ingresses networkpolicies"),
    ("policy", "poddisruptionbudgets"),
    ("resource.k8s.io", "resourceclaims resourceclaimtemplates"),
    ("skep.io", "applications"),
    ("skep.io", "egresspolicies"),
    ("skep.io", "externalsecrets sealedsecrets"),
    ("snapshot.storage.k8s.io", "volumesnapshots"),
];

/// Read by `view`. Writable endpoints could direct an Ingress at the pods of another namespace.
const READ_ONLY: Resources = &[
    ("", "endpoints limitranges namespaces pods/log resourcequotas"),
    (
        "",
        "namespaces/status persistentvolumeclaims/status pods/status resourcequotas/status services/status",
    ),
    (
        "apps",
        "controllerrevisions daemonsets/status deployments/status replicasets/status statefulsets/status",
    ),
    ("", "bindings replicationcontrollers/status"),
    ("autoscaling", "horizontalpodautoscalers/status"),
    ("batch", "cronjobs/status jobs/status"),
    ("discovery.k8s.io", "endpointslices"),
    ("metrics.k8s.io", "nodes pods"),
    ("networking.k8s.io", "ingresses/status"),
    ("policy", "poddisruptionbudgets/status"),
    ("resource.k8s.io", "resourceclaims/status"),
];

/// Read and written by `edit`.
const CONFIDENTIAL: Resources = &[
    (
        "",
        "persistentvolumeclaims/data pods/attach pods/ephemeralcontainers pods/exec pods/portforward secrets",
    ),
    ("", "pods/proxy services/proxy"),
    ("coordination.k8s.io", "leases"),
];

/// Read by `skep:cluster-view`.
const INFRASTRUCTURE: Resources = &[
    ("", "nodes persistentvolumes"),
    ("apiextensions.k8s.io", "customresourcedefinitions"),
    ("cert-manager.io", "clusterissuers"),
    ("external-secrets.io", "clustersecretstores"),
    ("gateway.networking.k8s.io", "gatewayclasses"),
    ("networking.k8s.io", "ingressclasses"),
    ("metallb.io", "ipaddresspools l2advertisements"),
    ("networking.k8s.io", "ipaddresses servicecidrs"),
    ("node.k8s.io", "runtimeclasses"),
    ("resource.k8s.io", "deviceclasses resourceslices"),
    ("scheduling.k8s.io", "priorityclasses"),
    ("skep.io", "addresspools nodepools workloadtiers"),
    (
        "skep.io",
        "imagepolicies images podsecurityconfigurations scanreports secretsources upgrades",
    ),
    (
        "snapshot.storage.k8s.io",
        "volumesnapshotclasses volumesnapshotcontents",
    ),
    ("storage.k8s.io", "storageclasses"),
    ("storage.k8s.io", "volumeattributesclasses"),
    (
        "storage.k8s.io",
        "csidrivers csinodes csistoragecapacities volumeattachments",
    ),
];

/// Creates missing default roles and bindings, and restores missing rules. New objects lack uid and creation time.
pub fn default_role_changes(state: &State) -> Vec<Change> {
    if state.format() < Kind::ClusterRole.since() {
        return Vec::new();
    }
    let mut roles = roles();
    let mut others = Vec::new();
    if state.format() >= standard_roles::SINCE {
        roles.extend(standard_roles::cluster_roles());
        roles.extend(controllers::roles());
        others = standard_roles::missing_others(state);
    }
    roles
        .into_iter()
        .filter_map(|role| change(state, role))
        .chain(others)
        .collect()
}

fn change(state: &State, mut wanted: ClusterRole) -> Option<Change> {
    let Some(live) = state.get::<ClusterRole>(&wanted.metadata.key()) else {
        return Some(Change::create(wanted));
    };
    let is_frozen = live
        .metadata
        .annotations
        .get(AUTOUPDATE)
        .is_some_and(|value| value == "false");
    wanted.rules.retain(|rule| !live.rules.contains(rule));
    if is_frozen || live.aggregation_rule.is_some() || wanted.rules.is_empty() {
        return None;
    }
    let mut role = live.clone();
    role.rules.extend(wanted.rules);
    Some(Change::update(role))
}

fn roles() -> Vec<ClusterRole> {
    let reviews = vec![
        on_resources("create", "authentication.k8s.io", "tokenreviews"),
        on_resources("create", "authorization.k8s.io", "subjectaccessreviews"),
    ];
    let view = [rules(READ, WORKLOADS), rules(READ, READ_ONLY)].concat();
    // By name, as the state lists them: the controller then arrives at the same rules.
    let roles = [
        aggregate("admin"),
        role("cluster-admin", rule::everything()),
        part_of("admin", aggregate("edit")),
        role("skep:cluster-view", rules(READ, INFRASTRUCTURE)),
        part_of("admin", role("system:aggregate-to-admin", admin_rules())),
        part_of("edit", role("system:aggregate-to-edit", edit_rules())),
        part_of("view", role("system:aggregate-to-view", view)),
        role("system:auth-delegator", reviews),
        role(
            "system:monitoring",
            vec![on_paths(
                "get",
                "/healthz/* /livez/* /readyz/* /metrics /metrics/*",
            )],
        ),
        part_of("edit", aggregate("view")),
    ];
    let mut filled = roles.to_vec();
    for role in &mut filled {
        role.rules.extend(role.aggregated_rules(&roles.each_ref()));
    }
    filled
}

fn edit_rules() -> Vec<PolicyRule> {
    let actions = vec![
        on_resources("create", "", "pods/eviction serviceaccounts/token"),
        on_resources("impersonate", "", "serviceaccounts"),
    ];
    [
        rules(WRITE, WORKLOADS),
        rules(&format!("{READ} {WRITE}"), CONFIDENTIAL),
        actions,
    ]
    .concat()
}

fn admin_rules() -> Vec<PolicyRule> {
    vec![
        on_resources(&format!("{READ} {WRITE}"), RBAC_GROUP, "rolebindings roles"),
        on_resources("create", "authorization.k8s.io", "localsubjectaccessreviews"),
    ]
}

fn rules(verbs: &str, resources: Resources) -> Vec<PolicyRule> {
    resources
        .iter()
        .map(|(group, resources)| on_resources(verbs, group, resources))
        .collect()
}

fn aggregate(name: &str) -> ClusterRole {
    let selector = LabelSelector {
        match_labels: [label(name)].into(),
        ..LabelSelector::default()
    };
    ClusterRole {
        aggregation_rule: Some(AggregationRule {
            cluster_role_selectors: vec![selector],
        }),
        ..role(name, Vec::new())
    }
}

fn part_of(aggregate: &str, mut role: ClusterRole) -> ClusterRole {
    role.metadata.labels.extend([label(aggregate)]);
    role
}

fn label(aggregate: &str) -> (String, String) {
    (
        format!("{RBAC_GROUP}/aggregate-to-{aggregate}"),
        "true".to_owned(),
    )
}
