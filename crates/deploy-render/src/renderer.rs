//! [`Renderer`]: the steps from files to objects: decrypt, build, substitute, check.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use serde_json::Value;
use skep_api::{ApplicationSource, SourceType, yaml};

use crate::{
    Remote, ciphertext, directory,
    files::{self, KUSTOMIZATIONS, object_name, text},
    kustomize::drop_stray_namespace,
    sops::Sops,
    source_type::is_compose_file,
    stage::{Place, Stage},
    variables::Variables,
};

/// One revision of a source, with the values of a site.
#[derive(Clone, Copy)]
pub struct Renderer<'a> {
    /// The root of the repository or artifact.
    pub root: &'a Path,
    /// The path, and how it is rendered.
    pub source: &'a ApplicationSource,
    /// That of the application.
    pub namespace: &'a str,
    /// Those of `substituteFrom` and `substitute`, merged.
    pub variables: &'a BTreeMap<String, String>,
    /// Files of age identities.
    pub age_keys: &'a [String],
    /// Fetches bases, files and charts.
    pub remote: &'a dyn Remote,
    /// Gets each decrypted value. The caller has to hide it in messages, also in the errors of this rendering.
    pub on_decrypted: &'a dyn Fn(&str),
    /// True leaves unknown variables, and without keys the encrypted values, as they are. Such objects must not be installed.
    pub is_preview: bool,
}

impl<'a> Renderer<'a> {
    /// Renders without the ConfigMaps and Secrets of a cluster.
    pub fn preview(
        root: &'a Path,
        source: &'a ApplicationSource,
        namespace: &'a str,
        remote: &'a dyn Remote,
    ) -> Self {
        Self {
            root,
            source,
            namespace,
            variables: &source.substitute,
            age_keys: &[],
            remote,
            on_decrypted: &|_| {},
            is_preview: true,
        }
    }

    /// The objects of a path with manifests or a kustomization.
    ///
    /// # Errors
    /// Names the file or the object with the fault.
    pub async fn manifests(&self, kind: SourceType) -> anyhow::Result<Vec<Value>> {
        let root = self.root.canonicalize()?;
        let path = files::resolve(&root, &root, &self.source.path)?;
        let place = Place::new(root, path);
        let mut objects = match kind {
            SourceType::Kustomize => Box::pin(self.kustomization(&place)).await?,
            SourceType::Manifests => Box::pin(self.directory(&place)).await?,
            SourceType::Helm | SourceType::Compose => bail!("a path of the type {kind:?} has no manifests"),
        };
        for object in &mut objects {
            let name = object_name(object);
            self.complete(object).await.context(name)?;
        }
        if !self.is_preview {
            ciphertext::refuse_encrypted_objects(&objects)?;
        }
        Ok(objects)
    }

    /// A chart's values file, from the root: decrypted, with its variables substituted, and in UTF-8.
    ///
    /// # Errors
    /// If it is missing, malformed, or lacks a key or a variable.
    pub async fn values_file(&self, name: &str) -> anyhow::Result<Vec<u8>> {
        let root = self.root.canonicalize()?;
        let path = files::resolve(&root, &root, name).context("spec.source.valuesFiles")?;
        let read = async {
            let text = self.read(&path).await?;
            let written = yaml::chart_documents(&text)?;
            let mut documents = written.clone();
            for document in &mut documents {
                self.substitute(document)?;
                if !self.is_preview {
                    ciphertext::refuse_encrypted("the file", document)?;
                }
            }
            if documents == written {
                return anyhow::Ok(text);
            }
            Ok(Vec::from_iter(documents.iter().map(yaml::to_string)).join("---\n"))
        };
        Ok(read.await.with_context(|| name.to_owned())?.into_bytes())
    }

    /// Lays `source.kustomize` over the output of a chart. No file of the source is read.
    ///
    /// # Errors
    /// If a field is wrong, or a patch does not fit.
    pub async fn post_render(&self, objects: Vec<Value>) -> anyhow::Result<Vec<Value>> {
        if self.source.kustomize.is_none() || objects.is_empty() {
            return Ok(objects);
        }
        let mut stage = self.stage()?;
        let place = stage.empty_place()?;
        Box::pin(stage.build_over(&place, self.source.kustomize.as_ref(), &[], &objects)).await
    }

    fn stage(&self) -> anyhow::Result<Stage<'a>> {
        Stage::new(self.remote, self.sops())
    }

    fn sops(&self) -> Sops<'a> {
        Sops {
            keys: self.age_keys,
            on_decrypted: self.on_decrypted,
            is_off: self.is_preview && self.age_keys.is_empty(),
        }
    }

    /// As in Flux, a directory without a kustomization gets one that lists its YAML files.
    async fn kustomization(&self, place: &Place) -> anyhow::Result<Vec<Value>> {
        let mut stage = self.stage()?;
        if files::has(&place.path, &KUSTOMIZATIONS) {
            return stage.build(place, self.source.kustomize.as_ref()).await;
        }
        let mut entries = self.entries(place)?;
        entries.retain(|path| path.is_dir() || !files::has_extension(path, &["json"]));
        stage
            .build_over(place, self.source.kustomize.as_ref(), &entries, &[])
            .await
    }

    async fn directory(&self, place: &Place) -> anyhow::Result<Vec<Value>> {
        let has_overlay = self.source.kustomize.is_some();
        let mut kustomizations = Vec::new();
        let mut read = Vec::new();
        for path in self.entries(place)? {
            let name = format!("./{}", path.strip_prefix(&place.root)?.display());
            if !path.is_dir() {
                read.push((self.file(&place.root, &name).await?, name));
            } else if has_overlay {
                kustomizations.push(path);
            } else {
                read.push((self.stage()?.build(&place.at(path), None).await?, name));
            }
        }
        check_unique(&read, self.source.namespace_or(self.namespace))?;
        let objects = Vec::from_iter(read.into_iter().flat_map(|(objects, _)| objects));
        if has_overlay {
            return self
                .stage()?
                .build_over(place, self.source.kustomize.as_ref(), &kustomizations, &objects)
                .await;
        }
        Ok(objects)
    }

    fn entries(&self, place: &Place) -> anyhow::Result<Vec<PathBuf>> {
        let options = self.source.directory.clone().unwrap_or_default();
        let mut entries = directory::entries(&place.root, &place.path, &options)?;
        entries.retain(|path| !is_for_other_program(path));
        Ok(entries)
    }

    async fn file(&self, root: &Path, name: &str) -> anyhow::Result<Vec<Value>> {
        let path = files::resolve(root, root, name)?;
        let content = self.read(&path).await.with_context(|| name.to_owned())?;
        let objects = yaml::manifests(&content).with_context(|| name.to_owned())?;
        for object in &objects {
            for field in ["apiVersion", "kind"] {
                ensure!(
                    object[field].is_string(),
                    "{name} is no manifest: a document lacks `{field}`; add that, or leave the file out with spec.source.directory.exclude"
                );
            }
            ensure!(
                ["name", "generateName"]
                    .iter()
                    .any(|field| !object["metadata"][field].is_null()),
                "{name}: a {} has no metadata.name: give it one",
                text(&object["kind"])
            );
        }
        Ok(objects)
    }

    async fn read(&self, path: &Path) -> anyhow::Result<String> {
        files::decode(&self.sops().file(path, files::read(path)?).await?)
    }

    async fn complete(&self, object: &mut Value) -> anyhow::Result<()> {
        self.sops().secret_data(object).await?;
        ciphertext::drop_unknown_metadata(object);
        self.substitute(object)?;
        let target = &self.source.target_namespace;
        let stated = &object["metadata"]["namespace"];
        if !target.is_empty() && (stated.is_null() || stated == "") && object["metadata"].is_object() {
            object["metadata"]["namespace"] = target.as_str().into();
        }
        drop_stray_namespace(object);
        Ok(())
    }

    fn substitute(&self, document: &mut Value) -> anyhow::Result<()> {
        if self.source.substitutes() {
            Variables::new(self.variables, self.is_preview).substitute(document)?;
        }
        Ok(())
    }
}

/// Fleet's settings and Compose files. Their names do not decide alone: a manifest may have such a name.
fn is_for_other_program(path: &Path) -> bool {
    let is_fleet = files::is_named(path, &["fleet.yaml", "fleet.yml"]);
    let is_other = |document: &Value| {
        ["kind", "apiVersion"]
            .iter()
            .all(|field| document[field].is_null())
    };
    (is_fleet || is_compose_file(path))
        && files::read_text(path)
            .is_ok_and(|text| yaml::documents(&text).is_ok_and(|all| all.iter().all(is_other)))
}

fn check_unique(read: &[(Vec<Value>, String)], namespace: &str) -> anyhow::Result<()> {
    let mut seen = BTreeMap::new();
    for (objects, file) in read {
        for object in objects {
            let metadata = &object["metadata"];
            let Some(name) = metadata["name"].as_str() else {
                continue;
            };
            let group = text(&object["apiVersion"])
                .split_once('/')
                .map(|(group, _)| group);
            let namespace = metadata["namespace"].as_str().unwrap_or(namespace);
            if let Some(other) = seen.insert((group, text(&object["kind"]), namespace, name), file) {
                bail!(
                    "{} is in {other} and again in {file}: keep one",
                    object_name(object)
                );
            }
        }
    }
    Ok(())
}
