//! `skep create`: creates objects from a file or from flags.

mod access;
pub(super) mod data;
mod deployment;
mod job;
mod secret;

use std::process::ExitCode;

use access::{BindingArgs, RoleArgs, TokenArgs};
use anyhow::bail;
use clap::{Args, Subcommand};
use data::DataArgs;
use deployment::DeploymentArgs;
use job::{CronJobArgs, JobArgs};
use secret::SecretArgs;
use serde_json::Value;
use skep_api::Kind;
use skep_client::{
    Context, ResourceId, errors,
    writes::{self, write_options},
};

use crate::{
    args::write::{DryRun, DryRunArgs, Validate, ValidateArgs},
    failures::Failures,
    manifests::FileArgs,
    output::{self, OutputArgs},
};

/// Arguments of `skep create`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct CreateArgs {
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    common: Common,
    #[command(subcommand)]
    what: Option<Action>,
}

/// Flags common to all subcommands.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct Common {
    #[command(flatten)]
    pub(super) dry_run: DryRunArgs,
    #[command(flatten)]
    pub(super) validate: ValidateArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

impl Common {
    /// The flags given here, or else those in `other`.
    fn or(self, other: Self) -> Self {
        let is_set = |dry_run: DryRun| dry_run != DryRun::None;
        let validates = self.validate.validate != Validate::default();
        Self {
            dry_run: if is_set(self.dry_run.dry_run) {
                self.dry_run
            } else {
                other.dry_run
            },
            validate: if validates { self.validate } else { other.validate },
            output: if self.output.output.is_some() {
                self.output
            } else {
                other.output
            },
        }
    }
}

#[derive(Debug, Subcommand)]
enum Action {
    #[command(flatten)]
    Object(Box<CreateCommand>),
    /// Request a token for a service account
    Token(TokenArgs),
}

#[derive(Debug, Subcommand)]
enum CreateCommand {
    /// Create a namespace
    #[command(visible_alias = "ns")]
    Namespace {
        /// Name of the namespace
        name: String,
        #[command(flatten)]
        common: Common,
    },
    /// Create a config map from literals and files
    #[command(visible_alias = "cm")]
    Configmap {
        #[command(flatten)]
        data: DataArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a secret from literals and files, or for an image registry
    Secret {
        #[command(subcommand)]
        secret: SecretArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a deployment
    #[command(visible_alias = "deploy")]
    Deployment {
        #[command(flatten)]
        deployment: DeploymentArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a job, from an image or from a cron job
    Job {
        #[command(flatten)]
        job: JobArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a cron job
    #[command(visible_alias = "cj")]
    Cronjob {
        #[command(flatten)]
        cron_job: CronJobArgs,
        #[command(flatten)]
        common: Common,
    },
    /// Create a service account
    #[command(visible_alias = "sa")]
    Serviceaccount {
        /// Name of the service account
        name: String,
        #[command(flatten)]
        common: Common,
    },
    /// Create a role
    Role(RoleArgs),
    /// Create a cluster role
    Clusterrole(RoleArgs),
    /// Grant a role in a namespace
    Rolebinding(BindingArgs),
    /// Grant a cluster role in the whole cluster
    Clusterrolebinding(BindingArgs),
}

impl CreateCommand {
    /// The document, without a namespace, and the common flags.
    async fn document(self, ctx: &Context) -> anyhow::Result<(Value, Common)> {
        Ok(match self {
            Self::Namespace { name, common } => (access::empty(Kind::Namespace, &name), common),
            Self::Configmap { data, common } => (data.config_map()?, common),
            Self::Secret { secret, common } => {
                let document = secret.document()?;
                (document, secret.into_common().or(common))
            }
            Self::Deployment { deployment, common } => (deployment.document()?, common),
            Self::Job { job, common } => (job.document(ctx).await?, common),
            Self::Cronjob { cron_job, common } => (cron_job.document(), common),
            Self::Serviceaccount { name, common } => (access::empty(Kind::ServiceAccount, &name), common),
            Self::Role(role) => (role.document(Kind::Role, ctx).await?, role.common),
            Self::Clusterrole(role) => (role.document(Kind::ClusterRole, ctx).await?, role.common),
            Self::Rolebinding(binding) => (binding.document(Kind::RoleBinding)?, binding.common),
            Self::Clusterrolebinding(binding) => {
                (binding.document(Kind::ClusterRoleBinding)?, binding.common)
            }
        })
    }
}

/// Creates an object from flags, or all documents of the files.
///
/// # Errors
/// If the flags are invalid or the server cannot be reached; failures of single documents are printed and result in exit
/// code 1.
pub(crate) async fn run(args: CreateArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.what {
        Some(Action::Object(what)) => of_flags(*what, ctx).await,
        Some(Action::Token(token)) => token.print(ctx).await.map(|()| ExitCode::SUCCESS),
        None if args.files.is_empty() => {
            bail!("must specify -f, such as -f app.yaml, or what to create: see `skep create --help`")
        }
        None => of_files(&args.files, &args.common, ctx).await,
    }
}

async fn of_flags(what: CreateCommand, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (mut document, common) = what.document(ctx).await?;
    let namespaced = ResourceId::of_document(&document).is_some_and(|id| id.kind.namespaced());
    // A document that is only printed can be meant for any namespace.
    if namespaced && (common.dry_run.dry_run != DryRun::Client || ctx.namespace_is_given()) {
        document["metadata"]["namespace"] = ctx.namespace().into();
    }
    let id = ResourceId::of_document(&document).expect("documents of flags are of known kinds");
    let created = create(&id, document, &common, ctx, "created").await?;
    show(&common, created.into_iter().collect())?;
    Ok(ExitCode::SUCCESS)
}

async fn of_files(files: &FileArgs, common: &Common, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    let documents = files.load_plaintext(ctx, &mut failures).await;
    if documents.is_empty() && !failures.any() {
        bail!("no objects passed to create");
    }
    let mut shown = Vec::new();
    for document in documents {
        let created = create(&document.id, document.value, common, ctx, "created").await;
        let created = created.map_err(|error| match error.downcast() {
            Ok(status) => errors::about(&document.origin, status),
            Err(error) => error,
        });
        shown.extend(failures.keep(created).flatten());
    }
    show(common, shown)?;
    Ok(failures.exit_code())
}

/// Creates one object and reports it as `done`, or returns it if it is to be printed.
pub(super) async fn create(
    id: &ResourceId,
    document: Value,
    common: &Common,
    ctx: &Context,
    done: &str,
) -> anyhow::Result<Option<Value>> {
    let dry_run = common.dry_run.dry_run;
    let (id, object) = if dry_run == DryRun::Client {
        (id.clone(), document)
    } else {
        let written = writes::create(ctx, document, write_options(common.validate.validate, dry_run)).await?;
        (written.id_or(id), written.object)
    };
    if common.output.output.is_some() {
        return Ok(Some(object));
    }
    output::write(&format!("{id} {done}{dry_run}\n"))?;
    Ok(None)
}

/// Prints the created objects, if an output format is requested.
pub(super) fn show(common: &Common, objects: Vec<Value>) -> anyhow::Result<()> {
    super::show_written(common.output.output.as_ref(), objects)
}
