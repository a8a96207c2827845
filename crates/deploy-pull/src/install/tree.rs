//! Renders and installs the files of a repository or an artifact. Nothing outside the tree is read.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_api::{Application, ApplicationSource, Kind, ReleaseMethod, stack::SERVICE};
use skep_client::{errors, live, reads::Listing};
use skep_deploy::{
    app::{Content, Origin},
    manifests::{self, has_manifest_extension},
    release::{self, Request, Siblings},
    stack::{
        self, DeployOptions, Survey,
        project::{DEFAULT_FILES, load_confined},
    },
};
use skep_deploy_compose::Options;

use super::{Pull, ignore::Ignored};
use crate::reporter::write_stderr;

/// For a chart's templates, which can loop.
const RENDER_TIMEOUT: Duration = Duration::from_secs(120);

const CHART: &str = "Chart.yaml";

/// The files of one revision of a source.
struct Checkout<'a> {
    root: &'a Path,
    source: &'a ApplicationSource,
}

impl Siblings for Checkout<'_> {
    fn manifests(&self, app: &Application) -> Option<anyhow::Result<Vec<Value>>> {
        let is_same = |other: &&ApplicationSource| {
            other.location() == self.source.location() && other.git == self.source.git
        };
        let path = path_of(app.spec.source.as_ref().filter(is_same)?);
        render(&path, self.root, &app.metadata.namespace)
    }
}

impl Pull<'_> {
    /// Without `may_switch`, it only renders: a fault shows before the window opens.
    pub(crate) async fn tree(&self, root: &Path, may_switch: bool) -> anyhow::Result<()> {
        // Messages then name files as the repository does.
        std::env::set_current_dir(root)?;
        let source = &self.spec.source;
        let path = path_of(source);
        ensure!(
            path.exists(),
            "there is no {} in the source, and nothing was deleted: see spec.source.path",
            path.display()
        );
        let is_chart = has(&path, &[CHART]);
        ensure!(
            is_chart || source.values_files.is_empty(),
            "spec.source.valuesFiles is for charts, and {} has no Chart.yaml",
            path.display()
        );
        let content = if is_chart {
            tokio::time::timeout(RENDER_TIMEOUT, self.chart(&path))
                .await
                .context("the chart is not rendered after 2 minutes")??
        } else if let Some(manifests) = render(&path, root, &self.spec.namespace) {
            self.manifests(manifests?)?
        } else {
            return self.compose(&path, root, may_switch).await;
        };
        if may_switch {
            let request = Request {
                siblings: Some(&Checkout { root, source }),
                ..self.request(content)
            };
            release::install(self.ctx, request, &self.options).await?;
        }
        Ok(())
    }

    fn manifests(&self, mut manifests: Vec<Value>) -> anyhow::Result<Content> {
        // The namespace exists, and the role `edit` may not write it.
        let own = serde_json::json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": self.spec.namespace } });
        manifests.retain(|manifest| *manifest != own);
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
            .find(|app| app.metadata.name != *name && has_stack(app))
        {
            anyhow::bail!(
                "the stack in {namespace} belongs to the application {}: give the source to that one, or use another namespace",
                other.metadata.name
            );
        }
        for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job]
            .into_iter()
            .filter(|_| !has_stack(&self.app))
        {
            let workloads = Listing::new(kind, namespace).objects(self.ctx).await?;
            ensure!(
                workloads
                    .iter()
                    .all(|workload| workload["metadata"]["labels"][SERVICE].is_null()),
                "{namespace} has a stack without an application: record it with `skep stack deploy`, and give the source to that application"
            );
        }
        Ok(())
    }

    /// The stack is the application's namespace.
    async fn compose(&self, path: &Path, root: &Path, may_switch: bool) -> anyhow::Result<()> {
        self.check_keys(&["variables.env".to_owned()])?;
        let name = &self.spec.namespace;
        let variables = self.value("variables.env").unwrap_or_default();
        let loaded = load_confined(path, root, name, &variables, write_stderr)?;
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
        if !may_switch {
            return Ok(());
        }
        let options = DeployOptions {
            prune: !self.options.pruning.is_off,
            quiet: true,
            wait: self.options.wait.then_some(self.options.timeout),
            roll_back: self.options.roll_back,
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

fn path_of(source: &ApplicationSource) -> PathBuf {
    PathBuf::from(if source.path.is_empty() { "." } else { &source.path })
}

fn has(directory: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| directory.join(name).is_file())
}

/// The objects of a kustomization or of manifests; `None` for a chart or a Compose project.
fn render(path: &Path, root: &Path, namespace: &str) -> Option<anyhow::Result<Vec<Value>>> {
    if has(path, &[CHART]) {
        None
    } else if has(
        path,
        &["kustomization.yaml", "kustomization.yml", "Kustomization"],
    ) {
        Some(kustomize(path, root))
    } else {
        let is_compose = has(path, &DEFAULT_FILES) || is_compose_file(path);
        (!is_compose).then(|| read_manifests(path, namespace))
    }
}

fn kustomize(path: &Path, root: &Path) -> anyhow::Result<Vec<Value>> {
    let inside = format!("{}/", root.canonicalize()?.display());
    skep_deploy_kustomize::build_within(path, root)
        .map_err(|error| anyhow::anyhow!("{}", error.to_string().replace(&inside, "")))
}

fn is_compose_file(path: &Path) -> bool {
    path.is_file()
        && path
            .file_name()
            .is_some_and(|name| name.to_string_lossy().contains("compose"))
}

/// With subdirectories, except ignored and hidden ones such as `.github`. Extensions count in any case: the objects of a skipped file are pruned.
fn read_manifests(path: &Path, namespace: &str) -> anyhow::Result<Vec<Value>> {
    let mut pending = vec![path.to_owned()];
    let mut files = Vec::new();
    let mut ignored = Ignored::new(Path::new("."));
    while let Some(path) = pending.pop() {
        if !path.is_dir() {
            files.extend(has_manifest_extension(&path).then(|| {
                Path::new(".")
                    .join(path)
                    .to_string_lossy()
                    .replacen("././", "./", 1)
            }));
            continue;
        }
        for entry in fs::read_dir(&path)? {
            let entry = entry?;
            if ignored.contains(&entry.path())? {
                continue;
            }
            // A link to a directory could form a cycle, and leaving it out would drop its objects.
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            ensure!(
                is_hidden || !entry.file_type()?.is_symlink() || !entry.path().is_dir(),
                "{} is a link to a directory: name that directory in a kustomization",
                entry.path().display()
            );
            pending.extend((!is_hidden).then(|| entry.path()));
        }
    }
    files.sort();
    let mut is_complete = true;
    let read = manifests::read(&files, false, |error| {
        is_complete = false;
        write_stderr(&format!("{}\n", errors::describe(error)));
    });
    ensure!(is_complete, "not all files could be read");
    let mut seen = std::collections::BTreeMap::new();
    for (file, documents) in &read {
        let is_object = |document: &Value| document["kind"].is_string() && document["apiVersion"].is_string();
        ensure!(
            documents.iter().all(is_object),
            "{file} is no manifest: move it, or name the directory of the manifests in spec.source.path"
        );
        for document in documents {
            let text = |pointer| document.pointer(pointer).and_then(Value::as_str);
            let group = text("/apiVersion").and_then(|version| Some(version.split_once('/')?.0));
            let identity = (
                group,
                text("/kind"),
                text("/metadata/namespace").unwrap_or(namespace),
                text("/metadata/name"),
            );
            if let Some(other) = seen.insert(identity, file) {
                anyhow::bail!(
                    "{} is in {other} and again in {file}: keep one",
                    skep_client::format::object_name(document)
                );
            }
        }
    }
    Ok(read.into_iter().flat_map(|(_, documents)| documents).collect())
}
