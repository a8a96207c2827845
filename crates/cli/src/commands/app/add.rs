//! `skep app add`: writes an Application with a source, and a ServiceAccount for it.

use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::{ArgGroup, Args};
use serde_json::{Value, json};
use skep_api::{
    ApplicationReference, ApplicationSource, ChartSource, GitSource, Kind, ReleaseWindow, admit, marks, yaml,
};
use skep_client::{
    Context, Header, ResourceId,
    documents::{self, Document},
    errors, reads,
    text::read_text,
    writes::{create, delete_if_present, deletion, write_options},
};
use skep_deploy::{
    app::{self, check_name},
    apply::apply_strictly,
};
use skep_deploy_pull_plan::site::{Errand, Share};
use skep_proto::Validation;

use super::{
    change::{ProgressArgs, PruneArgs},
    rendering::RenderingArgs,
    replacement::{self, clear_unstated, lost_fields},
};
use crate::{
    args::{notation::NotationArgs, write::DryRunArgs},
    output,
};

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("source"))]
#[command(group = ArgGroup::new("location").args(["git", "oci", "chart", "bundle", "channel", "folder"]).multiple(true).required(true))]
#[command(mut_arg("dry_run", |arg| arg.help("Only print the manifests")))]
pub(super) struct AddArgs {
    /// The application; one that exists gets this source
    #[arg(value_parser = check_name)]
    name: String,
    /// A repository: https://HOST/PATH or USER@HOST:PATH
    #[arg(long, value_name = "URL", group = "source")]
    git: Option<String>,
    /// An artifact in a registry, such as a chart
    #[arg(long, value_name = "NAME:TAG", group = "source")]
    oci: Option<String>,
    /// A chart in the repository of --repo; --git or --oci may have its values files
    #[arg(long, value_name = "NAME", requires = "repo", conflicts_with_all = ["bundle", "channel", "folder"])]
    chart: Option<String>,
    /// The chart's repository: https://HOST/PATH or oci://HOST/PATH
    #[arg(long, value_name = "URL", requires = "chart")]
    repo: Option<String>,
    /// The chart's version, or a range such as 1.x [default: the highest]
    #[arg(long, value_name = "RANGE", requires = "chart")]
    chart_version: Option<String>,
    /// A Secret with username and password for the chart's repository; with ca.crt
    #[arg(long, value_name = "NAME", requires = "chart")]
    chart_secret: Option<String>,
    /// A bundle
    #[arg(long, value_name = "URL", group = "source")]
    bundle: Option<String>,
    /// A channel of `skep fleet serve`
    #[arg(long, value_name = "URL", group = "source", requires_all = ["site", "secret"])]
    channel: Option<String>,
    /// This cluster's name in the channel; with --folder, on a stick of `skep fleet stick`
    #[arg(long, value_name = "NAME", conflicts_with_all = ["git", "oci", "bundle"])]
    site: Option<String>,
    /// What the site's reports contain; each level includes those before it [default: findings; for an existing application, as it is]
    #[arg(long, value_name = "LEVEL", requires = "site", value_parser = Share::NAMES)]
    share: Option<String>,
    /// The requests that the site takes from its channel [default: none; for an existing application, as it is]
    #[arg(long, value_name = "REQUESTS", requires = "site", value_delimiter = ',', value_parser = Errand::OPTIONAL)]
    accept: Vec<String>,
    /// A directory of the server with bundles, such as a mounted stick
    #[arg(long, visible_alias = "directory", value_name = "DIR", group = "source")]
    folder: Option<String>,
    /// The branch to follow [default: the repository's]
    #[arg(long, value_name = "NAME", group = "reference", requires = "git", conflicts_with_all = ["oci", "bundle", "channel", "folder"])]
    branch: Option<String>,
    /// The tag to follow
    #[arg(long, value_name = "NAME", group = "reference", requires = "git", conflicts_with_all = ["oci", "bundle", "channel", "folder"])]
    tag: Option<String>,
    /// Follow the highest tag in a range, such as 1.x
    #[arg(long, value_name = "RANGE", group = "reference", requires = "git", conflicts_with_all = ["oci", "bundle", "channel", "folder"])]
    versions: Option<String>,
    /// Stay at this commit
    #[arg(long, value_name = "HASH", group = "reference", requires = "git", conflicts_with_all = ["oci", "bundle", "channel", "folder"])]
    commit: Option<String>,
    /// The chart, kustomization, Compose project or manifests within the source; in a directory or channel, a pattern for the bundles' names
    #[arg(long, value_name = "PATH")]
    path: Option<String>,
    /// A public key, of which one must have signed; can be repeated
    #[arg(long = "key", value_name = "FILE")]
    keys: Vec<PathBuf>,
    #[command(flatten)]
    notation: NotationArgs,
    /// A Secret with username and password, or identity and known_hosts; with ca.crt; with the token webhook
    #[arg(long, value_name = "NAME")]
    secret: Option<String>,
    /// A Secret with the site's values.yaml, RELEASE.yaml, patches.yaml or variables.env
    #[arg(long, value_name = "NAME")]
    values_secret: Option<String>,
    /// A chart's values file within the source; can be repeated
    #[arg(long, value_name = "PATH")]
    values_file: Vec<String>,
    #[command(flatten)]
    rendering: RenderingArgs,
    /// Wait for this application before each release; can be repeated
    #[arg(long, value_name = "[NAMESPACE/]NAME")]
    depends_on: Vec<String>,
    /// Install with the rights of this account [default: a new one, which may edit the namespace]
    #[arg(long, value_name = "NAME")]
    service_account: Option<String>,
    /// Give the new account all rights, as images and cluster-wide objects need; whoever can edit its namespace then has them too
    #[arg(long, conflicts_with = "service_account")]
    cluster_admin: bool,
    /// Give the new account the role admin in its namespace, as Roles and RoleBindings need
    #[arg(long, conflicts_with_all = ["service_account", "cluster_admin"])]
    admin: bool,
    /// The server that fetches [default: the leader]
    #[arg(long, value_name = "NAME")]
    on_server: Option<String>,
    /// How often the source is polled [default: 3m; 10s for a directory]
    #[arg(long, value_name = "DURATION")]
    interval: Option<String>,
    /// Switch releases only from the times of this schedule on, such as "0 2 * * *"
    #[arg(long, value_name = "SCHEDULE")]
    window: Option<String>,
    /// How long the window stays open
    #[arg(long, value_name = "DURATION", default_value = "1h", requires = "window")]
    window_duration: String,
    /// The window's time zone [default: UTC]
    #[arg(long, value_name = "NAME", requires = "window")]
    time_zone: Option<String>,
    /// First upgrade servers and agents to a bundle's skep; the account needs all rights
    #[arg(long, conflicts_with_all = ["git", "oci"])]
    upgrade_skep: bool,
    /// Undo changes to the objects, instead of only reporting them
    #[arg(long, visible_alias = "self-heal")]
    mend_drift: bool,
    /// Roll back to the deployed release if a new one does not become ready
    #[arg(long)]
    rollback_on_failure: bool,
    #[command(flatten)]
    prune: PruneArgs,
    #[command(flatten)]
    wait: ProgressArgs,
    /// Drop the settings of an existing source that are not given again
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

pub(super) async fn run(mut args: AddArgs, ctx: &Context) -> anyhow::Result<()> {
    if args.site.is_some() && !args.dry_run.is_on() {
        args.keep_sharing(ctx).await?;
    }
    let manifests = args.manifests(ctx.namespace())?;
    if args.dry_run.is_on() {
        return output::write(&Vec::from_iter(manifests.iter().map(yaml::to_string)).join("---\n"));
    }
    let (documents, mut unknown) =
        documents::resolve(ctx, vec![("skep app add".to_owned(), manifests)]).await;
    unknown.pop().map_or(Ok(()), Err)?;
    let all_rights = ResourceId::new(
        Kind::ClusterRoleBinding,
        "",
        app::binding_name(ctx.namespace(), &args.name),
    );
    let loses_rights = !args.cluster_admin
        && errors::if_permitted(reads::find(ctx, &all_rights).await)?
            .flatten()
            .is_some();
    let mut former_role = binding_with_other_role(ctx, &documents).await?;
    let mut cleared = documents.clone();
    if let Some(Document { id, value, .. }) = cleared.last_mut() {
        let live = reads::find(ctx, id).await?.unwrap_or_default();
        let mut lost = lost_fields(&live["spec"]["source"], &value["spec"]["source"]);
        lost.extend((former_role.is_some() && !args.admin).then(|| "--admin".to_owned()));
        lost.extend(loses_rights.then(|| "--cluster-admin".to_owned()));
        ensure!(
            args.replace || lost.is_empty(),
            "{} would lose {}: give them again, pass --replace, or change single fields with `skep edit app {} -n {}`",
            args.name,
            lost.join(", "),
            args.name,
            id.namespace
        );
        clear_unstated(&live["spec"]["source"], &mut value["spec"]["source"]);
    }
    let options = args.wait.options(&args.prune, false);
    if create_namespace(ctx).await? && !options.quiet {
        ctx.print(&format!("namespace/{} created\n", ctx.namespace()))?;
    }
    rehearse(ctx, &cleared, former_role.as_ref()).await?;
    for (document, cleared) in documents.iter().zip(&cleared) {
        // The role of a binding is immutable.
        if let Some(id) = former_role.take_if(|id| *id == document.id) {
            delete_if_present(ctx, deletion(&id)).await?;
        }
        let word = replacement::write(ctx, document, cleared).await?;
        if !options.quiet {
            ctx.print(&format!("{} {word}\n", document.id))?;
        }
    }
    if loses_rights {
        delete_if_present(ctx, deletion(&all_rights)).await?;
    }
    if !options.wait {
        return Ok(());
    }
    let app = app::get(ctx, &args.name).await?;
    let pulled = app::await_source(ctx, &app, &options).await;
    pulled.with_context(|| format!("the application has its source, see {}", app.command("status")))
}

/// The account's RoleBinding, if it exists with another role.
async fn binding_with_other_role(
    ctx: &Context,
    documents: &[Document],
) -> anyhow::Result<Option<ResourceId>> {
    let Some(wanted) = documents
        .iter()
        .find(|document| document.id.kind == Kind::RoleBinding)
    else {
        return Ok(None);
    };
    let live = errors::if_permitted(reads::find(ctx, &wanted.id).await)?.flatten();
    Ok(live
        .filter(|live| live["roleRef"] != wanted.value["roleRef"])
        .map(|_| wanted.id.clone()))
}

/// True if it was missing.
pub(crate) async fn create_namespace(ctx: &Context) -> anyhow::Result<bool> {
    let id = ResourceId::new(Kind::Namespace, "", ctx.namespace());
    let is_missing = matches!(errors::if_permitted(reads::find(ctx, &id).await)?, Some(None));
    if is_missing {
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": id.name } });
        create(ctx, namespace, write_options(Validation::Strict, false)).await?;
    }
    Ok(is_missing)
}

/// A dry run, so that a refusal leaves no account behind. A binding that is to be `replaced` is tried under another name.
async fn rehearse(
    ctx: &Context,
    documents: &[Document],
    replaced: Option<&ResourceId>,
) -> anyhow::Result<()> {
    for mut document in documents.iter().cloned() {
        if replaced == Some(&document.id) {
            document.id.name += ".next";
            document.value["metadata"]["name"] = document.id.name.as_str().into();
        }
        let is_binding = document.id.kind.as_str().ends_with("Binding");
        match apply_strictly(ctx, &document, true).await {
            Err(error) if is_binding => bail!(
                "{}: name an existing account with --service-account",
                errors::describe(&error)
            ),
            tried => drop(tried?),
        }
    }
    Ok(())
}

fn reference(text: &str) -> ApplicationReference {
    let (namespace, name) = text.split_once('/').unwrap_or(("", text));
    ApplicationReference {
        name: name.to_owned(),
        namespace: namespace.to_owned(),
    }
}

impl AddArgs {
    /// A site that exists shares and accepts no more than before, unless it is told to.
    async fn keep_sharing(&mut self, ctx: &Context) -> anyhow::Result<()> {
        let id = ResourceId::new(Kind::Application, ctx.namespace(), &self.name);
        let live = reads::find(ctx, &id).await?;
        let stated = |mark| Header::of(live.as_ref()?).annotation(mark).map(str::to_owned);
        if self.share.is_none() {
            let level = if live.is_some() {
                Share::Health
            } else {
                Share::Findings
            };
            self.share = stated(marks::SHARE).or_else(|| Some(level.name().to_owned()));
        }
        if self.accept.is_empty() {
            self.accept.extend(stated(marks::ACCEPT));
        }
        Ok(())
    }

    /// The Application is last.
    fn manifests(&self, namespace: &str) -> anyhow::Result<Vec<Value>> {
        let source = self.source()?;
        let name = &self.name;
        let object = |version: &str, kind: &str, name: &str| json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name, "namespace": namespace } });
        let mut app = object("skep.io/v1", "Application", name);
        app["spec"] = json!({ "source": source });
        let accepted = Some(self.accept.join(",")).filter(|list| !list.is_empty());
        for (mark, value) in [(marks::SHARE, self.share.clone()), (marks::ACCEPT, accepted)] {
            if let Some(value) = value {
                app["metadata"]["annotations"][mark] = value.into();
            }
        }
        if let Err(errors) = admit::decode(app.clone(), admit::Validation::Strict) {
            bail!(
                "the source is invalid:{}",
                String::from_iter(errors.iter().map(|error| format!("\n* {error}")))
            );
        }
        if self.service_account.is_some() {
            return Ok(vec![app]);
        }
        let account = &source.service_account_name;
        let mut binding = object("rbac.authorization.k8s.io/v1", "RoleBinding", account);
        if self.cluster_admin {
            binding["kind"] = "ClusterRoleBinding".into();
            binding["metadata"] = json!({ "name": app::binding_name(namespace, name) });
        }
        let role = if self.cluster_admin {
            "cluster-admin"
        } else if self.admin {
            "admin"
        } else {
            "edit"
        };
        binding["roleRef"] =
            json!({ "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role });
        binding["subjects"] = json!([{ "kind": "ServiceAccount", "name": account, "namespace": namespace }]);
        Ok(vec![object("v1", "ServiceAccount", account), binding, app])
    }

    fn source(&self) -> anyhow::Result<ApplicationSource> {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let pruning = self.prune.pruning();
        Ok(ApplicationSource {
            git: self.git.clone().map(|url| GitSource {
                url,
                branch: text(&self.branch),
                tag: text(&self.tag),
                version: text(&self.versions),
                commit: text(&self.commit),
            }),
            chart: self.chart.clone().map(|name| ChartSource {
                repository: text(&self.repo),
                name,
                version: text(&self.chart_version),
                digest: String::new(),
                secret_name: text(&self.chart_secret),
            }),
            depends_on: self.depends_on.iter().map(|text| reference(text)).collect(),
            oci: text(&self.oci).trim_start_matches("oci://").to_owned(),
            bundle: text(&self.bundle),
            channel: text(&self.channel),
            site: text(&self.site),
            upgrade_skep: self.upgrade_skep,
            folder: text(&self.folder),
            server: text(&self.on_server),
            path: text(&self.path),
            keys: self
                .keys
                .iter()
                .map(|file| read_text(file))
                .collect::<anyhow::Result<_>>()?,
            notation: self.notation.trust()?,
            secret_name: text(&self.secret),
            values_secret_name: text(&self.values_secret),
            values_files: self.values_file.clone(),
            service_account_name: self
                .service_account
                .clone()
                .unwrap_or_else(|| app::account_name(&self.name)),
            interval: text(&self.interval),
            timeout: Some(self.wait.options(&self.prune, false).timeout.as_secs().min(3600))
                .filter(|seconds| *seconds > 0)
                .map_or_else(|| "1h".to_owned(), |seconds| format!("{seconds}s")),
            window: self.window.clone().map(|schedule| ReleaseWindow {
                schedule,
                duration: self.window_duration.clone(),
                time_zone: text(&self.time_zone),
            }),
            suspend: false,
            mend_drift: self.mend_drift,
            rollback_on_failure: self.rollback_on_failure,
            keep_dropped: pruning.is_off,
            delete_claims: pruning.delete_claims,
            delete_definitions: pruning.delete_definitions,
            ..self.rendering.source()
        })
    }
}
