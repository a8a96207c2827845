//! `skep set`: changes parts of pod templates.

mod env;
mod image;
mod resources;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Args, Subcommand};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, ResourceId, live};

use crate::{
    args::{Selection, write::RecordArgs},
    failures::Failures,
    output,
};

/// Arguments of `skep set`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep set image deployment/web web=registry.internal/web:v2
  skep set env deployment/web LOG_LEVEL=debug OLD_FLAG-
  skep set resources deployment/web --limits=cpu=500m,memory=256Mi")]
pub(crate) struct SetArgs {
    #[command(subcommand)]
    part: Part,
}

#[derive(Debug, Subcommand)]
enum Part {
    /// Change images of containers
    Image(image::ImageArgs),
    /// Change environment variables of containers
    Env(env::EnvArgs),
    /// Change requests and limits of containers
    Resources(resources::ResourcesArgs),
}

/// Changes a part of pod templates.
///
/// # Errors
/// If nothing is selected or the server cannot be reached; failures of single objects are printed.
pub(crate) async fn run(args: SetArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.part {
        Part::Image(args) => image::run(&args, ctx).await,
        Part::Env(args) => env::run(&args, ctx).await,
        Part::Resources(args) => resources::run(&args, ctx).await,
    }
}

/// Selects objects and their containers; to be flattened into a subcommand's arguments.
#[derive(Args, Clone, Debug, Default)]
struct Targets {
    /// Select by label, such as app=web,tier!=db
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// All objects of the given types
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    record: RecordArgs,
}

impl Targets {
    /// The selected objects.
    async fn resolve(&self, words: Vec<String>, ctx: &Context) -> anyhow::Result<Vec<ResourceId>> {
        let selection = Selection {
            words,
            selector: self.selector.clone(),
            all: self.all,
            ..Selection::default()
        };
        selection.resolve(ctx).await
    }
}

/// Changes the pod spec of each object, and prints a message if it has changed.
async fn edit_pod_specs(
    ctx: &Context,
    ids: &[ResourceId],
    record: RecordArgs,
    what: &str,
    mut change: impl FnMut(&mut Value) -> anyhow::Result<()>,
) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    for id in ids {
        let edited = live::edit(ctx, id, |document| {
            let before = document.clone();
            change(pod_spec(id, document)?)?;
            if *document != before {
                record.note(document);
            }
            Ok(())
        })
        .await;
        if let Some(changed) = failures.keep(edited) {
            let result = if changed { "updated" } else { "unchanged" };
            output::write(&format!("{id} {what} {result}\n"))?;
        }
    }
    Ok(failures.exit_code())
}

/// The pod spec of a pod or of a workload's template.
fn pod_spec<'v>(id: &ResourceId, document: &'v mut Value) -> anyhow::Result<&'v mut Value> {
    match id.kind {
        Kind::Pod => Ok(&mut document["spec"]),
        Kind::Deployment
        | Kind::ReplicaSet
        | Kind::ReplicationController
        | Kind::StatefulSet
        | Kind::DaemonSet => Ok(&mut document["spec"]["template"]["spec"]),
        Kind::CronJob => Ok(&mut document["spec"]["jobTemplate"]["spec"]["template"]["spec"]),
        _ => bail!("{id} has no containers"),
    }
}

/// The containers selected by a name or `*`; init containers only by name.
fn containers<'v>(spec: &'v mut Value, name: &str) -> anyhow::Result<Vec<&'v mut Value>> {
    let Value::Object(fields) = spec else {
        bail!("there are no containers")
    };
    let lists = fields.iter_mut().filter(|(field, _)| {
        field.as_str() == "containers" || (field.as_str() == "initContainers" && name != "*")
    });
    let all = lists.filter_map(|(_, list)| list.as_array_mut()).flatten();
    let found: Vec<_> = all
        .filter(|container| name == "*" || container["name"] == name)
        .collect();
    if found.is_empty() {
        bail!("unable to find container named \"{name}\"");
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_star_means_all_containers_and_a_name_one_of_any_sort() {
        let mut spec = json!({
            "containers": [{ "name": "web" }, { "name": "log" }],
            "initContainers": [{ "name": "migrate" }],
        });
        assert_eq!(containers(&mut spec, "*").unwrap().len(), 2);
        assert_eq!(containers(&mut spec, "migrate").unwrap().len(), 1);
        let error = containers(&mut spec, "db").unwrap_err().to_string();
        assert_eq!(error, "unable to find container named \"db\"");
    }
}
