//! Warns where a role in one namespace gives its user the nodes.

use serde_json::Value;
use skep_admission_pod_security::Policy;
use skep_api::{FromValue, Kind, Namespace, PodSecurityConfiguration, SecurityLevel};
use skep_client::{
    Context, ResourceId,
    errors::if_permitted,
    reads::{self, Listing},
};

/// The resources whose creation starts pods.
const WITH_PODS: [&str; 9] = [
    "*",
    "pods",
    "deployments",
    "replicasets",
    "replicationcontrollers",
    "statefulsets",
    "daemonsets",
    "jobs",
    "cronjobs",
];

/// Warns if one of the roles starts pods in a namespace that does not enforce `baseline`. `namespace` is empty for all.
pub(super) async fn warn(
    ctx: &Context,
    namespace: &str,
    user: &str,
    roles: &[ResourceId],
) -> anyhow::Result<()> {
    let mut may_start_pods = false;
    for role in roles {
        may_start_pods |= reads::find(ctx, role).await?.as_ref().is_some_and(starts_pods);
    }
    if may_start_pods && !namespace.is_empty() && if_permitted(is_open(ctx, namespace).await)? == Some(true) {
        ctx.warn(format_args!(
            "{user}'s pods can read and change all files of their nodes, since namespace {namespace} enforces no pod security: \
             `skep label namespace {namespace} pod-security.kubernetes.io/enforce=baseline` confines them"
        ));
    }
    Ok(())
}

fn starts_pods(role: &Value) -> bool {
    let names = |list: &Value, wanted: &[&str]| {
        let mut items = list.as_array().into_iter().flatten().filter_map(Value::as_str);
        items.any(|item| wanted.contains(&item))
    };
    let mut rules = role["rules"].as_array().into_iter().flatten();
    rules.any(|rule| {
        names(&rule["verbs"], &["*", "create", "update", "patch"]) && names(&rule["resources"], &WITH_PODS)
    })
}

/// By the policy that is in effect: the namespace's labels, and the cluster's defaults and exemptions.
async fn is_open(ctx: &Context, namespace: &str) -> anyhow::Result<bool> {
    let Some(namespace) = reads::find(ctx, &ResourceId::new(Kind::Namespace, "", namespace)).await? else {
        return Ok(false);
    };
    let configurations = Listing::new(Kind::PodSecurityConfiguration, "")
        .objects(ctx)
        .await?;
    let configuration = configurations
        .into_iter()
        .next()
        .map(PodSecurityConfiguration::from_value)
        .transpose()?;
    let policy = Policy::under(
        configuration.as_ref().map(|one| &one.spec),
        &Namespace::from_value(namespace)?,
    );
    Ok(policy.enforce.level == SecurityLevel::Privileged)
}
