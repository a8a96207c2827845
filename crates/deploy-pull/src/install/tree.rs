//! Renders and installs the files of a repository or an artifact. Nothing outside the tree is read.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use serde_json::Value;
use skep_api::{Application, ApplicationSource, GitSource, Kind, ReleaseMethod, SourceType, stack::SERVICE};
use skep_client::{live, reads::Listing};
use skep_deploy::{
    app::{Content, Origin},
    release::{self, Request, Siblings},
    stack::{self, DeployOptions, Survey, project::load_confined},
};
use skep_deploy_compose::Options;
use skep_deploy_pull_plan::PullWork;
use skep_deploy_render::{
    NotFetched, Offline, Remote, Renderer, block_on, refuse_encrypted_objects, source_type,
};

use super::Pull;
use crate::{
    reporter::{hide, write_diagnostics},
    source::{
        lfs,
        snapshot::{self, Snapshot},
    },
};

/// The files of one revision of a source.
struct Checkout<'a> {
    root: &'a Path,
    source: &'a ApplicationSource,
}

impl Siblings for Checkout<'_> {
    fn manifests(&self, app: &Application) -> Option<anyhow::Result<Vec<Value>>> {
        let is_same = |other: &&ApplicationSource| {
            other.location() == self.source.location() && reference(other) == reference(self.source)
        };
        let source = app
            .spec
            .source
            .as_ref()
            .filter(is_same)
            .filter(|source| source.chart.is_none())?;
        let root = self.root;
        let kind = match type_of(root, source, app) {
            Ok(SourceType::Helm | SourceType::Compose) => return None,
            Ok(kind) => kind,
            // Git has no empty directories: its last file may have moved.
            Err(_) if !root.join(&source.path).exists() => return Some(Ok(Vec::new())),
            Err(error) => return Some(Err(error)),
        };
        let namespace = app.metadata.namespace.as_str();
        let has_variable = |object: &Value| {
            ["name", "namespace"].iter().any(|field| {
                object["metadata"][field]
                    .as_str()
                    .is_some_and(|text| text.contains("${"))
            })
        };
        // The logins and variables of another application are not known here.
        match block_on(async move || {
            Renderer::preview(root, source, namespace, &Offline)
                .manifests(kind)
                .await
        }) {
            Err(error) if error.is::<NotFetched>() => None,
            Ok(objects) if objects.iter().any(has_variable) => None,
            rendered => Some(rendered),
        }
    }
}

impl Pull<'_> {
    /// Without `may_switch`, it only renders: a fault shows before the window opens.
    pub(crate) async fn tree(&self, root: &Path, work: &PullWork) -> anyhow::Result<SourceType> {
        let may_switch = work.may_switch;
        // Messages then name files as the repository does.
        std::env::set_current_dir(root)?;
        let source = &self.spec.source;
        let path = path_of(source);
        let kind = if work.has_new_origin {
            source_type(root, source, None)?
        } else {
            type_of(root, source, &self.app)?
        };
        let content = match kind {
            SourceType::Helm => Box::pin(self.chart(root)).await?,
            SourceType::Compose => return self.compose(&path, root, may_switch).await.map(|()| kind),
            SourceType::Manifests | SourceType::Kustomize => {
                self.manifests(self.renderer(root, self.fetcher).manifests(kind).await?)?
            }
        };
        if may_switch {
            let request = Request {
                siblings: Some(&Checkout { root, source }),
                ..self.request(content)
            };
            release::install(self.ctx, request, &self.options).await?;
        }
        Ok(kind)
    }

    pub(super) fn renderer<'a>(&'a self, root: &'a Path, remote: &'a dyn Remote) -> Renderer<'a> {
        Renderer {
            root,
            source: &self.spec.source,
            namespace: &self.spec.namespace,
            variables: &self.spec.variables,
            age_keys: &self.spec.age_keys,
            remote,
            on_decrypted: &hide,
            is_preview: false,
        }
    }

    fn manifests(&self, mut manifests: Vec<Value>) -> anyhow::Result<Content> {
        // The namespace exists, and the role `edit` may not write it.
        let own = serde_json::json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": self.spec.namespace } });
        manifests.retain(|manifest| *manifest != own);
        if let Some(snapshot) = Snapshot::of(self.spec)? {
            manifests.retain(|manifest| !snapshot.is_bundled(manifest, &self.spec.namespace));
            snapshot::hand_down(&self.spec.source.snapshot, &mut manifests);
        }
        lfs::refuse_pointers(&manifests)?;
        ensure!(
            !manifests.is_empty(),
            "the source has no objects, and nothing was deleted: `skep app rm` removes an application"
        );
        let mut content = Content::of_manifests(manifests);
        content.patches = self.patches(&["patches.yaml".to_owned()])?;
        Ok(content)
    }

    /// A namespace has one stack, and a release would prune the services of another one.
    async fn check_stack_is_own(&self) -> anyhow::Result<()> {
        let name = &self.spec.name;
        let namespace = &self.spec.namespace;
        let has_stack = |app: &Application| {
            app.spec
                .releases
                .last()
                .is_some_and(|last| last.method == ReleaseMethod::Stack)
        };
        let apps: Vec<Application> = live::list_as(self.ctx, namespace, "").await?;
        if let Some(other) = apps
            .iter()
            .find(|app| app.metadata.name != *name && has_stack(app) && !app.is_dropped())
        {
            anyhow::bail!(
                "the stack in {namespace} belongs to the application {}: give the source to that one, or use another namespace",
                other.metadata.name
            );
        }
        for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job]
            .into_iter()
            .filter(|_| !apps.iter().any(has_stack))
        {
            let workloads = Listing::new(kind, namespace).objects(self.ctx).await?;
            ensure!(
                workloads
                    .iter()
                    .all(|workload| workload["metadata"]["labels"][SERVICE].is_null()),
                "{namespace} has a stack without an application: record it with `skep stack up`, and give the source to that application"
            );
        }
        Ok(())
    }

    /// The stack is the application's namespace.
    async fn compose(&self, path: &Path, root: &Path, may_switch: bool) -> anyhow::Result<()> {
        self.check_keys(&["variables.env".to_owned()])?;
        let name = &self.spec.namespace;
        let variables = self.value("variables.env").unwrap_or_default();
        let loaded = load_confined(path, root, name, &variables, write_diagnostics)?;
        ensure!(
            loaded.project.builds().is_empty(),
            "a service has `build`, and a server builds no images: push the image, and name it"
        );
        self.check_stack_is_own().await?;
        let survey = Survey::of_cluster(self.ctx, name, &loaded.project).await?;
        let mut converted = loaded.convert(&Options {
            name: name.clone(),
            site: survey.site.clone(),
            ..Options::default()
        })?;
        lfs::refuse_pointers(&converted.objects)?;
        refuse_encrypted_objects(&converted.objects)?;
        if !may_switch {
            return Ok(());
        }
        let options = DeployOptions {
            prune: !self.options.pruning.is_off,
            quiet: true,
            wait: self.options.wait.then_some(self.options.timeout),
            roll_back: self.options.roll_back,
            skips_unchanged: self.options.skips_unchanged,
            ..DeployOptions::default()
        };
        stack::pin_images(
            self.ctx,
            name,
            &survey,
            &mut converted.objects,
            stack::Pull::Policy,
            options,
        )
        .await?;
        let origin = Origin::next_of(&self.app, ReleaseMethod::Stack, self.title.clone());
        let upload = async |files: &skep_deploy_compose::Upload| {
            anyhow::bail!("{} cannot be copied into a claim by a pull", files.source)
        };
        stack::deploy(
            self.ctx,
            name,
            (&survey, converted),
            (origin, variables),
            options,
            upload,
        )
        .await
    }
}

/// Takes `main` and `master` for the default branch, so that an object which moves between their applications is not deleted.
fn reference(source: &ApplicationSource) -> Option<GitSource> {
    let mut git = source.git.clone()?;
    if matches!(git.branch.as_str(), "main" | "master") {
        git.branch.clear();
    }
    Some(git)
}

fn path_of(source: &ApplicationSource) -> PathBuf {
    PathBuf::from(if source.path.is_empty() { "." } else { &source.path })
}

fn type_of(root: &Path, source: &ApplicationSource, app: &Application) -> anyhow::Result<SourceType> {
    let status = app.status.source.as_ref();
    let stored = status.and_then(|status| status.r#type);
    let is_pulled = |title: &str| title.starts_with("git ") || title.starts_with("oci ");
    let Some(deployed) = app
        .spec
        .deployed()
        .filter(|release| stored.is_none() && is_pulled(&release.source))
    else {
        return source_type(root, source, stored);
    };
    // No type is stored after a restore, or before format 21. The record does not distinguish manifests from a kustomization.
    let after = |earlier| source_type(root, source, Some(earlier));
    if deployed.method == ReleaseMethod::Stack {
        after(SourceType::Compose)
    } else if app.spec.charts.is_empty() {
        after(SourceType::Kustomize).or_else(|_| after(SourceType::Manifests))
    } else {
        after(SourceType::Helm)
    }
}
