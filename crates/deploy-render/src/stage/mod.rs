//! [`Stage`]: a private copy of all that a kustomization needs, fetched and decrypted.
//!
//! Each file is copied into the directory of the kustomization that names it, and each kustomization is written anew. So both
//! readers keep their restriction to that directory, and meet no URL, link or foreign plugin.

mod charts;
mod entries;
mod references;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use serde_json::{Map, Value, json};
use skep_api::yaml;
use tempfile::TempDir;
use tokio::process::Command;

use crate::{
    Remote,
    files::{self, KUSTOMIZATIONS},
    kustomize, overlay, scratch,
    sops::Sops,
};

const KUSTOMIZATIONS_MAX: usize = 2000;
const DEPTH_MAX: usize = 64;
const MIB_MAX: usize = 256;

/// Starts the names that the stage chooses.
const RESERVED: &str = ".skep-";

/// The stage's directory for the source's own tree.
const OWN: &str = "source";

/// Serves one build. Dropping it removes the files.
pub(crate) struct Stage<'a> {
    remote: &'a dyn Remote,
    sops: Sops<'a>,
    directory: TempDir,
    /// The copies of the kustomizations that are staged.
    staged: BTreeSet<PathBuf>,
    /// Those that are being staged, outermost first.
    stack: Vec<PathBuf>,
    /// Fetched repositories, by URL and reference.
    trees: BTreeMap<(String, String), (Place, TempDir)>,
    /// Set once a chart is staged.
    helm: Option<PathBuf>,
    names: usize,
    bytes: usize,
}

/// A path in the source or in a fetched repository.
#[derive(Clone)]
pub(crate) struct Place {
    /// Canonical.
    pub root: PathBuf,
    /// Canonical, and in `root`.
    pub path: PathBuf,
    /// The stage's directory for `root`.
    tree: String,
}

impl Place {
    pub(crate) fn new(root: PathBuf, path: PathBuf) -> Self {
        Self {
            root,
            path,
            tree: OWN.to_owned(),
        }
    }

    pub(crate) fn at(&self, path: PathBuf) -> Self {
        Self { path, ..self.clone() }
    }

    fn resolve(&self, name: &str) -> anyhow::Result<PathBuf> {
        files::resolve(&self.root, &self.path, name)
    }

    fn relative(&self) -> &Path {
        self.path
            .strip_prefix(&self.root)
            .expect("a place lies in its root")
    }

    /// The path of its copy, from the stage's directory.
    fn copy(&self) -> PathBuf {
        Path::new(&self.tree).join(self.relative())
    }
}

impl<'a> Stage<'a> {
    /// With keys, the stage lies in memory where the machine allows that: a killed process leaves its files behind.
    pub(crate) fn new(remote: &'a dyn Remote, sops: Sops<'a>) -> anyhow::Result<Self> {
        let directory = if sops.keys.is_empty() {
            scratch::private_directory()?
        } else {
            scratch::directory_in_memory()?
        };
        Ok(Self {
            remote,
            sops,
            directory,
            staged: BTreeSet::new(),
            stack: Vec::new(),
            trees: BTreeMap::new(),
            helm: None,
            names: 0,
            bytes: 0,
        })
    }

    /// A tree without files.
    pub(crate) fn empty_place(&self) -> anyhow::Result<Place> {
        let path = self.directory.path().join("empty");
        fs::create_dir(&path)?;
        Ok(Place::new(path.clone(), path))
    }

    /// Builds the kustomization of a directory.
    pub(crate) async fn build(
        &mut self,
        place: &Place,
        overlay: Option<&Value>,
    ) -> anyhow::Result<Vec<Value>> {
        self.add(place, overlay).await?;
        self.run(place).await
    }

    /// Builds `source.kustomize` with these resources, as if it were a kustomization in `place`.
    pub(crate) async fn build_over(
        &mut self,
        place: &Place,
        overlay: Option<&Value>,
        paths: &[PathBuf],
        objects: &[Value],
    ) -> anyhow::Result<Vec<Value>> {
        let parent = place.path.parent().filter(|_| place.path.is_file());
        let place = &place.at(parent.unwrap_or(&place.path).to_owned());
        let mut fields = Map::new();
        overlay::merge(&mut fields, overlay);
        self.stack.push(place.copy());
        let mut kustomization = self
            .localize(place, fields)
            .await
            .context("spec.source.kustomize")?;
        let mut resources = Vec::new();
        for path in paths {
            resources.push(
                self.resource(place, &path.strip_prefix(&place.path)?.to_string_lossy())
                    .await?,
            );
        }
        for object in objects {
            resources.push(self.write_new(place, object.to_string().as_bytes())?);
        }
        kustomization["resources"] = json!(resources);
        self.write(
            &place.copy().join(KUSTOMIZATIONS[0]),
            kustomization.to_string().as_bytes(),
        )?;
        let file = format!("{}:", place.relative().join(KUSTOMIZATIONS[0]).display());
        self.run(place)
            .await
            .map_err(|error| match error.to_string().strip_prefix(&file) {
                Some(problem) if problem.starts_with(" resources:") => anyhow!("spec.source.path:{problem}"),
                Some(problem) => anyhow!("spec.source.kustomize:{problem}"),
                None => error,
            })
    }

    /// Stages a kustomization, once.
    async fn add(&mut self, place: &Place, overlay: Option<&Value>) -> anyhow::Result<()> {
        let copy = place.copy();
        let shown = Path::new(".").join(place.relative());
        let shown = shown.display();
        ensure!(
            !self.stack.contains(&copy),
            "{shown} includes itself, directly or through other kustomizations"
        );
        ensure!(
            !is_reserved(&copy),
            "{shown}: names that start with {RESERVED} are reserved: rename it"
        );
        if !self.staged.insert(copy.clone()) {
            return Ok(());
        }
        ensure!(
            self.staged.len() <= KUSTOMIZATIONS_MAX && self.stack.len() < DEPTH_MAX,
            "a build may include {KUSTOMIZATIONS_MAX} kustomizations, {DEPTH_MAX} deep"
        );
        let found = Vec::from_iter(
            KUSTOMIZATIONS
                .into_iter()
                .filter(|name| place.path.join(name).is_file()),
        );
        let name = match found[..] {
            [name] => name,
            [] => bail!("{shown} has no kustomization.yaml"),
            _ => bail!("{shown} has {}: keep one of them", found.join(" and ")),
        };
        let file = || place.relative().join(name).display().to_string();
        let mut fields = read_kustomization(place, name).with_context(file)?;
        overlay::merge(&mut fields, overlay);
        self.stack.push(copy.clone());
        let kustomization = Box::pin(self.localize(place, fields)).await.with_context(file)?;
        self.stack.pop();
        self.write(&copy.join(name), kustomization.to_string().as_bytes())
    }

    /// The kustomization with the names of the copies.
    async fn localize(&mut self, place: &Place, fields: Map<String, Value>) -> anyhow::Result<Value> {
        let mut fields = references::normalize(fields.into(), references::KUSTOMIZATION_FIELDS)?;
        let globals = fields.remove("helmGlobals").unwrap_or_default();
        if let Some(Value::Array(charts)) = fields
            .get_mut("helmCharts")
            .filter(|charts| **charts != json!([]))
        {
            for (index, chart) in charts.iter_mut().enumerate() {
                let staged = self.chart(place, chart, globals["chartHome"].as_str()).await;
                staged.with_context(|| format!("helmCharts[{index}]"))?;
            }
            fields.insert("helmGlobals".to_owned(), json!({ "chartHome": charts::HOME }));
        }
        let mut kustomization = Value::Object(fields);
        self.entries(place, &mut kustomization, references::OF_KUSTOMIZATION)
            .await?;
        Ok(kustomization)
    }

    /// Builds a staged kustomization. Errors name files as their repositories do.
    async fn run(&self, place: &Place) -> anyhow::Result<Vec<Value>> {
        let top = self.directory.path();
        let directory = top.join(place.copy());
        let own = match skep_deploy_kustomize::build_within(&directory, top) {
            Ok(objects) => return Ok(objects),
            Err(own) => own,
        };
        let confine = |command: &mut Command| {
            // Without a PATH, kustomize finds no git.
            command
                .env_clear()
                .env("HOME", top)
                .env("TMPDIR", top)
                .current_dir(top);
            if let Some(helm) = &self.helm {
                command.args(["--enable-helm", "--helm-command"]).arg(helm);
            }
        };
        kustomize::fall_back(own, &directory, &confine)
            .await
            .map_err(|error| {
                let prefix = |tree: &str| format!("{}/{tree}/", top.display());
                let mut message = format!("{error:#}").replace(&prefix(OWN), "");
                for ((url, _), (place, _)) in &self.trees {
                    message = message.replace(&prefix(&place.tree), &format!("{url}//"));
                }
                // A message that changes with each attempt would be a new event each time.
                anyhow!(message.replace(&*top.to_string_lossy(), ""))
            })
    }

    /// Writes a file beside a kustomization, and returns its name.
    fn write_new(&mut self, place: &Place, content: &[u8]) -> anyhow::Result<String> {
        let name = format!("{RESERVED}{}", self.next_number());
        self.write(&place.copy().join(&name), content)?;
        Ok(name)
    }

    fn next_number(&mut self) -> usize {
        self.names += 1;
        self.names
    }

    fn write(&mut self, path: &Path, content: &[u8]) -> anyhow::Result<()> {
        self.charge(content.len())?;
        let path = self.directory.path().join(path);
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&path, content))
            .context("cannot write a temporary file")
    }

    /// Even an empty file takes a block.
    fn charge(&mut self, bytes: usize) -> anyhow::Result<()> {
        self.bytes = self.bytes.saturating_add(bytes.max(4096));
        ensure!(
            self.bytes <= MIB_MAX << 20,
            "a build may read {MIB_MAX} MiB: divide the application"
        );
        Ok(())
    }
}

fn read_kustomization(place: &Place, name: &str) -> anyhow::Result<Map<String, Value>> {
    let text = files::decode(&files::read(&place.resolve(name)?)?)?;
    match <[Value; 1]>::try_from(yaml::manifests(&text)?) {
        Ok([document]) => references::normalize(document, references::KUSTOMIZATION_FIELDS),
        Err(_) => bail!("should be one mapping, such as `resources: [app.yaml]`"),
    }
}

fn is_reserved(path: &Path) -> bool {
    path.iter()
        .any(|name| name.as_encoded_bytes().starts_with(RESERVED.as_bytes()))
}
