//! Roles and their bindings.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, ObjectMeta, is_default};

/// The API group of roles and bindings.
pub const RBAC_GROUP: &str = "rbac.authorization.k8s.io";

/// Permissions within one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Role {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The permissions; they add up.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<PolicyRule>,
}

/// Permissions that can be granted in any namespace, or in the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ClusterRole {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The permissions; they add up. With an aggregation rule, the cluster fills them in.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<PolicyRule>,
    /// Makes this role the union of other cluster roles.
    #[serde(skip_serializing_if = "is_default")]
    pub aggregation_rule: Option<AggregationRule>,
}

/// Selects the cluster roles whose rules are combined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AggregationRule {
    /// A role is included if any of these matches.
    #[serde(skip_serializing_if = "is_default")]
    pub cluster_role_selectors: Vec<LabelSelector>,
}

/// Allows verbs on resources, or on other URLs. `*` stands for all.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PolicyRule {
    /// Such as get, list, watch, create, update, patch, delete and deletecollection.
    pub verbs: Vec<String>,
    /// API groups of the resources; "" is the core group.
    #[serde(skip_serializing_if = "is_default")]
    pub api_groups: Vec<String>,
    /// Plurals, such as `pods`, or subresources, such as `pods/log` and `*/scale`.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Vec<String>,
    /// Restricts the rule to objects with these names.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_names: Vec<String>,
    /// Paths, such as `/metrics`; a trailing `*` matches any rest. In cluster roles only.
    #[serde(rename = "nonResourceURLs", skip_serializing_if = "is_default")]
    pub non_resource_urls: Vec<String>,
}

/// Grants a role or a cluster role within one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RoleBinding {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The users, groups and service accounts that get the role.
    #[serde(skip_serializing_if = "is_default")]
    pub subjects: Vec<Subject>,
    /// The role; immutable.
    pub role_ref: RoleRef,
}

/// Grants a cluster role in all namespaces, and for cluster-scoped kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ClusterRoleBinding {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The users, groups and service accounts that get the role.
    #[serde(skip_serializing_if = "is_default")]
    pub subjects: Vec<Subject>,
    /// The role; immutable.
    pub role_ref: RoleRef,
}

/// A user, group or service account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Subject {
    /// User, Group or ServiceAccount.
    pub kind: String,
    /// rbac.authorization.k8s.io for users and groups, empty for service accounts.
    #[serde(skip_serializing_if = "is_default")]
    pub api_group: String,
    /// Name of the user, group or service account.
    pub name: String,
    /// Namespace of a service account; by default the role binding's.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
}

/// Names the role of a binding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct RoleRef {
    /// rbac.authorization.k8s.io.
    pub api_group: String,
    /// Role or ClusterRole.
    pub kind: String,
    /// Name of the role.
    pub name: String,
}

impl Subject {
    /// The kind of users.
    pub const USER: &str = "User";
    /// The kind of groups.
    pub const GROUP: &str = "Group";
    /// The kind of service accounts.
    pub const SERVICE_ACCOUNT: &str = "ServiceAccount";
}

impl ClusterRole {
    /// The rules that the aggregation rule selects among `roles`, also through other aggregated roles. Only plain roles
    /// contribute, so that a cycle cannot keep a removed rule alive.
    pub fn aggregated_rules(&self, roles: &[&Self]) -> Vec<PolicyRule> {
        let mut reached = vec![false; roles.len()];
        let mut pending = vec![self];
        while let Some(aggregate) = pending.pop() {
            for (role, reached) in roles.iter().zip(&mut reached) {
                if !*reached && aggregate.selects(role) {
                    *reached = true;
                    pending.push(role);
                }
            }
        }
        let mut seen = BTreeSet::new();
        let roles = roles.iter().zip(reached);
        let plain = roles.filter(|(role, reached)| *reached && role.aggregation_rule.is_none());
        let rules = plain.flat_map(|(role, _)| &role.rules);
        rules.filter(|rule| seen.insert(*rule)).cloned().collect()
    }

    fn selects(&self, other: &Self) -> bool {
        let mut selectors = self
            .aggregation_rule
            .iter()
            .flat_map(|rule| &rule.cluster_role_selectors);
        selectors.any(|selector| selector.matches(&other.metadata.labels))
    }
}

impl PolicyRule {
    /// The headings of [`PolicyRule::rows`].
    pub const HEADINGS: [&str; 4] = ["Resources", "Non-Resource URLs", "Resource Names", "Verbs"];

    /// The rule for people: a row for each resource, such as `deployments.apps/scale`, or a single one if there are many.
    pub fn rows(&self) -> Vec<Vec<String>> {
        const ROWS_MAX: usize = 64;
        let list = |items: &[String]| format!("[{}]", items.join(" "));
        let row = |first| {
            vec![
                first,
                list(&self.non_resource_urls),
                list(&self.resource_names),
                list(&self.verbs),
            ]
        };
        let qualified = |group: &String, resource: &String| {
            let (plural, subresource) = resource.split_at(resource.find('/').unwrap_or(resource.len()));
            let dot = if group.is_empty() { "" } else { "." };
            format!("{plural}{dot}{group}{subresource}")
        };
        let of_group = |group| {
            self.resources
                .iter()
                .map(move |resource| qualified(group, resource))
        };
        match self.api_groups.len().saturating_mul(self.resources.len()) {
            0 => vec![row(String::new())],
            1..=ROWS_MAX => self.api_groups.iter().flat_map(of_group).map(row).collect(),
            _ => vec![row(format!(
                "{}.{}",
                list(&self.resources),
                list(&self.api_groups)
            ))],
        }
    }
}
