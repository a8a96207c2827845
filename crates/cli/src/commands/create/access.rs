//! `skep create role`, `rolebinding`, their cluster-scoped forms, and `token`.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Context as _;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, PolicyRule, RBAC_GROUP, Subject};
use skep_client::Context;
use skep_grpc::access_client::AccessClient;
use skep_proto::IssueTokenRequest;

use super::Common;
use crate::{commands::auth::ResourceName, duration, output};

#[derive(Args, Debug)]
pub(super) struct RoleArgs {
    /// Name of the role
    name: String,
    /// Allowed verbs, such as get,list,watch
    #[arg(long, value_delimiter = ',', required = true)]
    verb: Vec<String>,
    /// Resources, such as pods,pods/log,deployments.apps
    #[arg(long, value_delimiter = ',', required_unless_present = "non_resource_url")]
    resource: Vec<String>,
    /// Only the object of this name; may be repeated
    #[arg(long, value_name = "NAME", requires = "resource")]
    resource_name: Vec<String>,
    /// Paths, such as /metrics; for cluster roles
    #[arg(long, value_name = "PATH", value_delimiter = ',')]
    non_resource_url: Vec<String>,
    #[command(flatten)]
    pub(super) common: Common,
}

#[derive(Args, Debug)]
pub(super) struct BindingArgs {
    /// Name of the binding
    name: String,
    /// The cluster role to grant
    #[arg(long, required_unless_present = "role", conflicts_with = "role")]
    clusterrole: Option<String>,
    /// The role of the namespace to grant
    #[arg(long)]
    role: Option<String>,
    /// A user that gets the role; may be repeated
    #[arg(long)]
    user: Vec<String>,
    /// A group that gets the role; may be repeated
    #[arg(long)]
    group: Vec<String>,
    /// A service account that gets the role; may be repeated
    #[arg(long, value_name = "NAMESPACE:NAME")]
    serviceaccount: Vec<String>,
    #[command(flatten)]
    pub(super) common: Common,
}

#[derive(Args, Debug)]
pub(super) struct TokenArgs {
    /// Name of the service account
    name: String,
    /// Lifetime, from 10m to a year
    #[arg(long, value_parser = duration::parse, default_value = "1h")]
    duration: Duration,
    /// A recipient of the token; may be repeated [default: the API]
    #[arg(long)]
    audience: Vec<String>,
    /// Kind of the object with which the token ends
    #[arg(long, value_name = "KIND", value_parser = ["Pod", "Secret", "Node"], requires = "bound_object_name")]
    bound_object_kind: Option<String>,
    /// Name of that object
    #[arg(long, value_name = "NAME", requires = "bound_object_kind")]
    bound_object_name: Option<String>,
}

/// A document with nothing but its name.
pub(super) fn empty(kind: Kind, name: &str) -> Value {
    json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": { "name": name } })
}

impl RoleArgs {
    pub(super) async fn document(&self, kind: Kind, ctx: &Context) -> anyhow::Result<Value> {
        let mut by_group = BTreeMap::<String, Vec<String>>::new();
        for word in &self.resource {
            let (name, subresource) = word.split_at(word.find('/').unwrap_or(word.len()));
            let resource = ResourceName::resolve(ctx, name).await?;
            by_group
                .entry(resource.group)
                .or_default()
                .push(resource.plural + subresource);
        }
        let rule = || PolicyRule {
            verbs: self.verb.clone(),
            ..PolicyRule::default()
        };
        let on_resources = by_group.into_iter().map(|(group, resources)| PolicyRule {
            api_groups: vec![group],
            resources,
            resource_names: self.resource_name.clone(),
            ..rule()
        });
        let on_paths = (!self.non_resource_url.is_empty()).then(|| PolicyRule {
            non_resource_urls: self.non_resource_url.clone(),
            ..rule()
        });
        let mut document = empty(kind, &self.name);
        document["rules"] = json!(Vec::from_iter(on_resources.chain(on_paths)));
        Ok(document)
    }
}

impl BindingArgs {
    pub(super) fn document(&self, kind: Kind) -> anyhow::Result<Value> {
        let reference =
            |kind: &str, name: &String| json!({ "apiGroup": RBAC_GROUP, "kind": kind, "name": name });
        let mut subjects = Vec::from_iter(self.user.iter().map(|name| reference(Subject::USER, name)));
        subjects.extend(self.group.iter().map(|name| reference(Subject::GROUP, name)));
        for account in &self.serviceaccount {
            let (namespace, name) = account
                .split_once(':')
                .with_context(|| format!("--serviceaccount {account}: write NAMESPACE:NAME"))?;
            subjects.push(json!({ "kind": Subject::SERVICE_ACCOUNT, "namespace": namespace, "name": name }));
        }
        let local = self.role.as_ref().map(|name| reference("Role", name));
        let global = self
            .clusterrole
            .as_ref()
            .map(|name| reference("ClusterRole", name));
        let mut document = empty(kind, &self.name);
        document["roleRef"] = local.or(global).into();
        document["subjects"] = subjects.into();
        Ok(document)
    }
}

impl TokenArgs {
    /// Requests the token and prints it.
    pub(super) async fn print(self, ctx: &Context) -> anyhow::Result<()> {
        let expiration_seconds = self.duration.as_secs().try_into().unwrap_or(i64::MAX);
        let request = IssueTokenRequest {
            namespace: ctx.namespace().to_owned(),
            service_account: self.name,
            audiences: self.audience,
            expiration_seconds,
            bound_kind: self.bound_object_kind.unwrap_or_default(),
            bound_name: self.bound_object_name.unwrap_or_default(),
            bound_uid: String::new(),
        };
        let issued = AccessClient::new(ctx.connection().await?)
            .issue_token(request)
            .await?
            .into_inner();
        if issued.expiration_seconds < expiration_seconds {
            let granted = Duration::from_secs(issued.expiration_seconds.unsigned_abs());
            eprintln!(
                "Warning: the token is valid for {} only",
                duration::human(granted)
            );
        }
        output::write(&format!("{}\n", issued.token))
    }
}
