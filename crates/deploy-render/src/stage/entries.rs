//! Stages the files, bases and plugin settings that a kustomization names. Each function returns the entry for the copy.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde_json::Value;
use skep_api::yaml::{self, Dialect};

use super::{
    Place, Stage, charts, is_reserved,
    references::{self, Fields, Reference},
};
use crate::{
    files::{self, KUSTOMIZATIONS},
    remote::{GitBase, is_http},
    scratch::private_directory,
};

/// The target of an entry of `resources`.
enum Located {
    /// Decrypted.
    File(Vec<u8>),
    Directory(Place),
}

impl Stage<'_> {
    pub(super) async fn entries(
        &mut self,
        place: &Place,
        document: &mut Value,
        fields: Fields,
    ) -> anyhow::Result<()> {
        for &(field, reference) in fields {
            let mut entries = Vec::new();
            references::collect(document, field, &mut entries).context(field)?;
            for entry in entries {
                *entry = Box::pin(self.entry(place, entry, reference))
                    .await
                    .context(field)?;
            }
        }
        Ok(())
    }

    pub(super) async fn resource(&mut self, place: &Place, entry: &str) -> anyhow::Result<String> {
        match self.locate(place, entry).await? {
            Located::File(content) => self.put_text(place, entry, &content),
            Located::Directory(base) => {
                self.add(&base, None).await?;
                Ok(path_between(&place.copy(), &base.copy())
                    .to_string_lossy()
                    .into_owned())
            }
        }
    }

    async fn entry(&mut self, place: &Place, entry: &str, reference: Reference) -> anyhow::Result<String> {
        match reference {
            Reference::Resource => self.resource(place, entry).await,
            Reference::Plugin => self.plugins(place, entry).await,
            Reference::Patch if is_inline(entry) => self.write_new(place, entry.as_bytes()),
            Reference::Patch | Reference::Text => {
                let content = self.load(place, entry).await?;
                self.put_text(place, entry, &content)
            }
            Reference::Data => {
                let base_name = entry.rsplit('/').next().unwrap_or(entry);
                let (key, name) = entry.split_once('=').unwrap_or((base_name, entry));
                let content = self.load(place, name).await?;
                Ok(format!("{key}={}", self.write_new(place, &content)?))
            }
        }
    }

    /// A kustomization of settings is built first, since its patches may change which files they name.
    async fn plugins(&mut self, place: &Place, entry: &str) -> anyhow::Result<String> {
        let located = if is_inline(entry) {
            Located::File(entry.into())
        } else {
            self.locate(place, entry).await?
        };
        let all = match located {
            Located::File(content) => yaml::manifests_as(&files::decode(&content)?, Dialect::Kustomize)?,
            Located::Directory(base) => self.build(&base, None).await?,
        };
        let mut text = String::new();
        for mut settings in all {
            let fields = references::of_plugin(&settings)?;
            // An annotation would make a function of it.
            if let Some(metadata) = settings["metadata"].as_object_mut() {
                metadata.retain(|key, _| key == "name" || key == "namespace");
            }
            if settings["kind"] == references::HELM_PLUGIN {
                let home = settings["chartHome"].take();
                self.chart(place, &mut settings, home.as_str()).await?;
                settings["chartHome"] = charts::HOME.into();
            }
            self.entries(place, &mut settings, fields).await?;
            text += &format!("---\n{settings}\n");
        }
        self.write_new(place, text.as_bytes())
    }

    async fn locate(&mut self, place: &Place, entry: &str) -> anyhow::Result<Located> {
        let local = place.resolve(entry).ok();
        let is_file = files::has_extension(file_name(entry), &["yaml", "yml", "json"]);
        let base = GitBase::parse(entry).filter(|_| local.is_none() && !is_file);
        match (local, base) {
            (Some(path), _) if path.is_dir() => Ok(Located::Directory(place.at(path))),
            (_, Some(base)) => {
                // As in kustomize, a URL that could be either is a file if it answers with objects.
                if is_http(entry)
                    && !base.url.ends_with(".git")
                    && entry.matches("//").count() == 1
                    && let Ok(content) = self.load(place, entry).await
                    && has_objects(&content)
                {
                    return Ok(Located::File(content));
                }
                Ok(Located::Directory(self.fetch(base).await?))
            }
            _ => Ok(Located::File(self.load(place, entry).await?)),
        }
    }

    async fn fetch(&mut self, base: GitBase) -> anyhow::Result<Place> {
        let key = (base.url, base.reference);
        if !self.trees.contains_key(&key) {
            let directory = private_directory()?;
            let root = directory.path().join("tree");
            std::fs::create_dir(&root)?;
            self.remote.git(&key.0, &key.1, &root).await?;
            let root = root.canonicalize()?;
            let tree = format!("remote-{}", self.trees.len());
            self.trees.insert(
                key.clone(),
                (
                    Place {
                        path: root.clone(),
                        root,
                        tree,
                    },
                    directory,
                ),
            );
        }
        let (top, _) = &self.trees[&key];
        Ok(top.at(top.resolve(&base.path).context(key.0)?))
    }

    async fn load(&self, place: &Place, name: &str) -> anyhow::Result<Vec<u8>> {
        let content = if is_http(name) {
            self.remote.file(name).await?
        } else {
            files::read(&place.resolve(name)?).with_context(|| name.to_owned())?
        };
        self.sops
            .file(file_name(name), content)
            .await
            .with_context(|| name.to_owned())
    }

    /// Keeps as much of the name as is safe, for the messages of both readers.
    fn put_text(&mut self, place: &Place, name: &str, content: &[u8]) -> anyhow::Result<String> {
        let text = files::decode(content).with_context(|| name.to_owned())?;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let is_below = name
            .split('/')
            .all(|part| !matches!(part, "" | "..") && part.chars().all(is_plain));
        let path = Path::new(name);
        let name = if is_below && !is_reserved(path) && !files::is_named(path, &KUSTOMIZATIONS) {
            name.to_owned()
        } else {
            let last = name.rsplit('/').next().unwrap_or(name).chars();
            let last = String::from_iter(last.filter(|c| is_plain(*c)).take(100));
            format!("{}{}-{last}", super::RESERVED, self.next_number())
        };
        self.write(&place.copy().join(&name), text.as_bytes())?;
        Ok(name)
    }
}

fn is_inline(entry: &str) -> bool {
    entry.contains(['\n', '{'])
}

/// Without the query of a URL.
fn file_name(entry: &str) -> &Path {
    Path::new(entry.split('?').next().unwrap_or(entry))
}

fn has_objects(content: &[u8]) -> bool {
    let text = String::from_utf8_lossy(content);
    let mut parts = files::split_documents(&text).into_iter();
    parts.any(|part| yaml::documents(part).is_ok_and(|all| all.iter().any(|one| one["kind"].is_string())))
}

/// It starts with a dot, so that kustomize takes no directory for a host.
fn path_between(from: &Path, to: &Path) -> PathBuf {
    let shared = from.iter().zip(to).take_while(|(a, b)| a == b).count();
    let mut path = PathBuf::from(".");
    path.extend(from.iter().skip(shared).map(|_| ".."));
    path.extend(to.iter().skip(shared));
    path
}
