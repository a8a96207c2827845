//! `skep auth`: asks the server who the caller is and what it may do.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde::Deserialize;
use serde_json::{Value, json};
use skep_api::{Kind, PolicyRule};
use skep_client::{Context, reads::review};

use crate::{
    args::queries,
    output::{self, Table},
};

/// Arguments of `skep auth`.
#[derive(Args, Debug)]
pub(crate) struct AuthArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Check whether an action is allowed; exits with 1 if it is not
    CanI(CanI),
    /// Show your user name and groups
    Whoami,
}

#[derive(Args, Debug)]
struct CanI {
    /// Such as get, list, create or delete; * for all
    #[arg(required_unless_present = "list", conflicts_with = "list")]
    verb: Option<String>,
    /// TYPE, TYPE/NAME, or a path such as /metrics
    #[arg(required_unless_present = "list")]
    target: Option<String>,
    /// Such as log, exec or scale
    #[arg(long, conflicts_with = "list")]
    subresource: Option<String>,
    /// Check for all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// List everything that is allowed
    #[arg(long)]
    list: bool,
    /// Print nothing; the exit code is the answer
    #[arg(short, long, conflicts_with = "list")]
    quiet: bool,
}

/// A resource as rules name it.
pub(super) struct ResourceName {
    pub(super) group: String,
    pub(super) plural: String,
    kind: Option<Kind>,
}

/// Runs the subcommand.
///
/// # Errors
/// If the server cannot be reached, or does not accept the credentials.
pub(crate) async fn run(args: AuthArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Whoami => whoami(ctx).await?,
        Action::CanI(args) => {
            let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
            if args.list {
                list(ctx, namespace).await?;
            } else if !can_i(&args, ctx, namespace).await? {
                return Ok(ExitCode::FAILURE);
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn whoami(ctx: &Context) -> anyhow::Result<()> {
    let user = review(ctx, "SelfSubjectReview", Value::Null).await?["userInfo"].take();
    let list = |items: &Value| {
        format!(
            "[{}]",
            Vec::<String>::deserialize(items).unwrap_or_default().join(" ")
        )
    };
    let mut table = Table::new(["ATTRIBUTE", "VALUE"]);
    for (label, field) in [("Username", "username"), ("UID", "uid")] {
        if let Some(value) = user[field].as_str() {
            table.push([label, value].map(str::to_owned));
        }
    }
    table.push(["Groups".to_owned(), list(&user["groups"])]);
    for (key, values) in user["extra"].as_object().into_iter().flatten() {
        table.push([format!("Extra: {key}"), list(values)]);
    }
    output::write(&table.render())
}

async fn list(ctx: &Context, namespace: &str) -> anyhow::Result<()> {
    let status = review(ctx, "SelfSubjectRulesReview", json!({ "namespace": namespace })).await?;
    let mut table = Table::new(PolicyRule::HEADINGS);
    for field in ["resourceRules", "nonResourceRules"] {
        let rules = Vec::<PolicyRule>::deserialize(&status[field])?;
        let mut rows = Vec::from_iter(rules.iter().flat_map(PolicyRule::rows));
        rows.sort();
        rows.dedup();
        rows.into_iter().for_each(|row| table.push(row));
    }
    output::write(&table.render())
}

async fn can_i(args: &CanI, ctx: &Context, namespace: &str) -> anyhow::Result<bool> {
    let target = args.target.as_deref().unwrap_or_default();
    let spec = if target.starts_with('/') {
        json!({ "nonResourceAttributes": { "verb": args.verb, "path": target } })
    } else {
        let (resource, name) = target.split_once('/').unwrap_or((target, ""));
        let resource = ResourceName::resolve(ctx, resource).await?;
        let namespace = match resource.kind {
            Some(Kind::Namespace) => name,
            Some(kind) if !kind.namespaced() => "",
            _ => namespace,
        };
        json!({ "resourceAttributes": {
            "verb": args.verb, "group": resource.group, "resource": resource.plural, "name": name,
            "subresource": args.subresource.as_deref().unwrap_or_default(), "namespace": namespace,
        } })
    };
    let allowed = review(ctx, "SelfSubjectAccessReview", spec).await?["allowed"] == true;
    if !args.quiet {
        output::write(if allowed { "yes\n" } else { "no\n" })?;
    }
    Ok(allowed)
}

impl ResourceName {
    /// Resolves any name of a kind. `PLURAL.GROUP` is taken as it is if it names none, as rules may precede a definition.
    pub(super) async fn resolve(ctx: &Context, word: &str) -> anyhow::Result<Self> {
        let (plural, group) = word.split_once('.').unwrap_or((word, ""));
        let literal = Self {
            group: group.to_owned(),
            plural: plural.to_owned(),
            kind: None,
        };
        if ["*", "users", "groups"].contains(&plural) {
            return Ok(literal);
        }
        let kind = match queries(ctx, &[word.to_owned()]).await {
            Ok(found) if found.len() == 1 => found[0].kind,
            Ok(_) => anyhow::bail!("`{word}` stands for several types: name one, or write * for all"),
            Err(error) if group.is_empty() => return Err(error),
            Err(_) => return Ok(literal),
        };
        Ok(Self {
            group: kind.group().to_owned(),
            plural: kind.plural().to_owned(),
            kind: Some(kind),
        })
    }
}
