//! `skep convert`: prints the manifests for Compose files, the routes for Ingresses, or the Applications for other programs' objects.

mod application;

use std::{path::PathBuf, process::ExitCode};

use anyhow::{anyhow, ensure};
use clap::Args;
use serde_json::{Value, json};
use skep_api::{
    Object, ObjectKey,
    admit::{self, Validation},
};
use skep_client::Context;
use skep_deploy_compose::Options;

use self::application::ApplicationArgs;
use super::stack::ProjectArgs;
use crate::{failures::Failures, manifests::FileArgs, output};

/// Arguments of `skep convert`.
#[derive(Args, Debug)]
#[command(after_help = "\
The output for Compose includes the content of secrets. No cluster is needed.
With --to, the files are manifests, and what does not carry over is named on standard error.

Examples:
  skep convert -f compose.yaml > shop.yaml
  skep convert -f compose.yaml -f production.yaml shop | skep plan -f -
  skep get ingresses,services -A -o yaml | skep convert --to gateway -f - > routes.yaml
  kubectl get applications.argoproj.io -A -o yaml | skep convert --to application -f -
  skep convert --to application --in-place -f clusters/production")]
pub(crate) struct ConvertArgs {
    /// Name of the stack and its namespace [default: --namespace, the file's `name`, or its directory]; or of the Gateway [default: ingress]
    #[arg(value_name = "STACK")]
    stack: Option<String>,
    /// Compose file or manifest, or - for standard input; repeatable [default: compose.yaml]
    #[arg(short = 'f', long = "filename", short_alias = 'c', aliases = ["file", "compose-file"], value_name = "FILE", value_delimiter = ',')]
    files: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
    /// Turn Ingresses into a Gateway and routes, or the objects of Flux, Argo CD, Fleet and k3s into Applications
    #[arg(long, value_name = "API", value_parser = ["gateway", "application"], requires = "files", conflicts_with_all = ["env_file", "profile", "project_directory"])]
    to: Option<String>,
    #[command(flatten)]
    application: ApplicationArgs,
    /// Output format
    #[arg(short, long, value_parser = ["yaml", "json"], default_value = "yaml")]
    output: String,
}

/// Prints the objects that `skep stack deploy` would apply, or those that replace the given ones.
///
/// # Errors
/// If the files cannot be read or converted.
pub(crate) async fn run(args: ConvertArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let is_application = args.to.as_deref() == Some("application");
    ensure!(
        is_application || args.application == ApplicationArgs::default(),
        "--in-place, --git, --branch, --secret and --target need --to application"
    );
    ensure!(
        !is_application || args.stack.is_none(),
        "--to application takes no name: give files and directories with -f"
    );
    if args.application.in_place {
        return args.application.rewrite(&args.files, ctx).await;
    }
    let objects = match args.to {
        Some(_) if is_application => args.application.convert(&args.files, ctx).await?,
        Some(_) => routes(&args, ctx)?,
        None => stack(&args, ctx)?,
    };
    let text = match args.output.as_str() {
        "json" => output::json(&json!({"apiVersion": "v1", "kind": "List", "items": objects}))?,
        _ => objects
            .iter()
            .map(skep_api::yaml::to_string)
            .collect::<Vec<_>>()
            .join("---\n"),
    };
    output::write(&text)?;
    Ok(ExitCode::SUCCESS)
}

fn stack(args: &ConvertArgs, ctx: &Context) -> anyhow::Result<Vec<Value>> {
    let name = args.stack.clone().or_else(|| ctx.options().namespace.clone());
    let loaded = args.project.load(&args.files, name.as_deref())?;
    let options = Options {
        name: name.unwrap_or_else(|| loaded.default_name()),
        ..Options::default()
    };
    Ok(loaded.convert(&options)?.objects)
}

/// The Gateway is in `--namespace`, or else in that of the first Ingress.
fn routes(args: &ConvertArgs, ctx: &Context) -> anyhow::Result<Vec<Value>> {
    let mut ingresses = Vec::new();
    let mut services = Vec::new();
    for object in manifests(&args.files, ctx.namespace())? {
        match object {
            Object::Ingress(ingress) => ingresses.push(*ingress),
            Object::Service(service) => services.push(*service),
            _ => {}
        }
    }
    let first = ingresses.first().ok_or_else(|| {
        anyhow!(
            "the files have no Ingress: give them with -f, or pipe `skep get ingresses,services -A -o yaml`"
        )
    })?;
    let namespace = ctx
        .options()
        .namespace
        .as_ref()
        .unwrap_or(&first.metadata.namespace);
    let name = args.stack.as_deref().unwrap_or("ingress");
    if let Some(fault) = skep_api::names::dns_label(name) {
        return Err(anyhow!("`{name}` is no name for a Gateway: {fault}"));
    }
    let conversion =
        skep_net_gateway::convert::ingresses(&ingresses, &services, &ObjectKey::new(namespace, name));
    conversion
        .notes
        .0
        .iter()
        .for_each(|note| eprintln!("warning: {note}"));
    Ok(conversion.objects)
}

/// The Ingresses and Services among the documents, validated.
fn manifests(files: &[PathBuf], namespace: &str) -> anyhow::Result<Vec<Object>> {
    let files = FileArgs {
        files: files.iter().map(|path| path.display().to_string()).collect(),
        ..FileArgs::default()
    };
    let mut failures = Failures::default();
    let mut objects = Vec::new();
    for (origin, documents) in files.read(&mut failures) {
        let is_wanted = |document: &Value| {
            document["kind"] == "Ingress" || document["kind"] == "Service" && document["apiVersion"] == "v1"
        };
        for mut document in documents.into_iter().filter(is_wanted) {
            if let Some(metadata) = document["metadata"].as_object_mut() {
                let stated = metadata.entry("namespace").or_insert(Value::Null);
                if stated.as_str().is_none_or(str::is_empty) {
                    *stated = namespace.into();
                }
            }
            let name = format!(
                "{} {}",
                document["kind"].as_str().unwrap_or_default(),
                document["metadata"]["name"]
            );
            let decoded = admit::decode(document, Validation::Strict).map_err(|errors| {
                anyhow!(
                    "{origin}: {name}: {}",
                    Vec::from_iter(errors.iter().map(ToString::to_string)).join("; ")
                )
            });
            objects.extend(failures.keep(decoded).map(|decoded| decoded.object));
        }
    }
    ensure!(!failures.any(), "nothing is converted, as the files have errors");
    Ok(objects)
}
