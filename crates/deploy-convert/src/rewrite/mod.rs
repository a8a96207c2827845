//! Rewrites a repository in place, and writes a root for each of its clusters.
//!
//! Files are converted one by one, before any overlay or variable has had its effect. So each cluster is rendered before and after, and
//! the result is compared with the conversion of the rendered objects.

mod cluster;
mod files;
mod layout;

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_api::yaml;

use self::{cluster::Cluster, files::Roles};
use crate::{
    Notes, Options, Repository, accounts,
    converter::{Converter, name_and_path},
    fleet::{is_fleet_file, name_of},
    foreign::API_VERSION,
    json::{self, text},
};

/// Hidden, so that no application reads it among its manifests.
const ROOTS: &str = ".skep";

/// The outcome of [`rewrite`].
#[derive(Debug, Default)]
pub struct Rewritten {
    /// The number of files that were changed or deleted.
    pub files: usize,
    /// The root application of each cluster.
    pub roots: Vec<Root>,
    /// The settings that do not carry over.
    pub notes: Notes,
    /// The faults that have to be corrected by hand before the repository is pulled.
    pub errors: Notes,
}

/// A directory whose application pulls all others of a cluster.
#[derive(Debug)]
pub struct Root {
    /// The number of those.
    pub applications: usize,
    /// The flags of `skep app add`, with their values.
    pub flags: Vec<(&'static str, String)>,
}

/// `entries` are the directories at which the other program starts, one for each cluster, from the root of the repository.
///
/// # Errors
/// If the repository has uncommitted changes or nothing to convert, an entry cannot be rendered, or a file cannot be written.
pub async fn rewrite(
    repository: &Repository,
    entries: &[String],
    options: &Options,
) -> anyhow::Result<Rewritten> {
    ensure!(
        repository.is_clean().await?,
        "the repository has uncommitted changes: commit or stash them, so that Git can undo the conversion"
    );
    let roles = Roles::of(repository);
    let mut converter = Converter::new(options, repository, roles.objects(repository));
    let mut outcome = Rewritten::default();
    let mut clusters = Vec::new();
    let mut obsolete = BTreeSet::new();
    for entry in entries {
        ensure!(
            !repository.root.join(root_of(entry)).exists(),
            "{entry} is converted already: its root is {}",
            root_of(entry)
        );
        let (original, converted) = tops(&converter, entry, &mut outcome.notes)
            .await
            .with_context(|| format!("./{entry}"))?;
        let before = Cluster::render(&converter.before(), original).await;
        obsolete.extend(converted.iter().map(name_and_path));
        obsolete.extend(before.emptied(&mut outcome.notes));
        clusters.push((entry, converted, before));
    }
    converter.obsolete = obsolete;
    for (file, content) in files::convert(&converter, &roles, &mut outcome) {
        write(repository, &file, content.as_deref())?;
        outcome.files += 1;
    }
    for (entry, tops, before) in clusters {
        let after = Cluster::render(&converter, tops.clone()).await;
        after.compare(&before, &converter, &mut outcome);
        let applications = after.applications();
        accounts::validate(&applications, &mut outcome.errors);
        let accounts = accounts::for_applications(&applications, &mut outcome.notes);
        for (name, objects) in [("accounts.yaml", &accounts), ("applications.yaml", &tops)] {
            let content = Vec::from_iter(objects.iter().map(yaml::to_string)).join("---\n");
            write(repository, &format!("{}/{name}", root_of(entry)), Some(&content))?;
        }
        outcome.roots.push(Root {
            applications: applications.len(),
            flags: flags(&converter, entry, &tops[0])?,
        });
    }
    Ok(outcome)
}

impl Converter<'_> {
    fn before(&self) -> Self {
        Self {
            keeps_patches: true,
            ..self.clone()
        }
    }
}

/// The applications in the root, at least one: for the files as they are, and as they will be.
async fn tops(
    converter: &Converter<'_>,
    entry: &str,
    notes: &mut Notes,
) -> anyhow::Result<(Vec<Value>, Vec<Value>)> {
    let repository = converter.repository;
    ensure!(
        repository.root.join(entry).is_dir(),
        "--in-place takes the directory at which a cluster starts, such as clusters/production"
    );
    let mut source = json!({ "path": entry, "type": "Kustomize", "mendDrift": true, "serviceAccountName": accounts::NAME });
    let url = converter.follow_own(&mut source);
    let mut bundles = Vec::new();
    for file in repository
        .texts
        .keys()
        .filter(|file| is_fleet_file(file) && std::path::Path::new(file).starts_with(entry))
    {
        let settings = repository.documents(file).pop().unwrap_or_default();
        if settings["kind"].is_null() {
            yaml::documents(&repository.texts[file]).with_context(|| file.clone())?;
            bundles.push(
                converter
                    .fleet(&settings, file, notes)
                    .with_context(|| file.clone())?,
            );
        }
    }
    if !bundles.is_empty() {
        return url.map(|()| (bundles.clone(), bundles));
    }
    let metadata = json!({ "name": "site", "namespace": converter.options.namespace });
    let site = json!({ "apiVersion": API_VERSION, "kind": "Application", "metadata": metadata, "spec": { "source": source } });
    let objects = cluster::objects(repository, &site).await?;
    ensure!(
        objects
            .iter()
            .any(|object| crate::foreign::Foreign::of(object).is_some()),
        "has no object of Flux, Argo CD or k3s, and no fleet.yaml: `skep app add` pulls it as it is"
    );
    // After `flux bootstrap`, the entry has the Kustomization that applies it. That one moves into the root.
    let converter = converter.with_rendered(&objects);
    let is_own = |one: &Value| cluster::is_local(&converter, one) && name_and_path(one).1 == entry;
    for object in &objects {
        let converted = converter
            .convert(object, "", false, &mut Notes::default())
            .unwrap_or_default();
        if matches!(&converted[..], [one] if is_own(one)) {
            return Ok((converter.before().convert(object, "", false, notes)?, converted));
        }
    }
    url.map(|()| (vec![site.clone()], vec![site]))
}

fn root_of(entry: &str) -> String {
    format!("{ROOTS}/{}", name_of(entry))
}

fn flags(converter: &Converter<'_>, entry: &str, top: &Value) -> anyhow::Result<Vec<(&'static str, String)>> {
    let mut source = top["spec"]["source"].clone();
    converter.follow_own(&mut source)?;
    let root = root_of(entry);
    let flags = [
        ("--namespace", json::namespace(top)),
        ("--git", text(&source["git"]["url"])),
        ("--branch", text(&source["git"]["branch"])),
        ("--secret", text(&source["secretName"])),
        ("--path", root.as_str()),
    ];
    let stated = flags.into_iter().filter(|(_, value)| !value.is_empty());
    Ok(stated.map(|(flag, value)| (flag, value.to_owned())).collect())
}

/// `None` deletes the file.
fn write(repository: &Repository, file: &str, content: Option<&str>) -> anyhow::Result<()> {
    let path = repository.root.join(file);
    let written = match content {
        Some(content) => fs::create_dir_all(repository.root.join(json::split(file).0))
            .and_then(|()| fs::write(path, content)),
        None => fs::remove_file(path),
    };
    written.with_context(|| format!("cannot change {file}; `git restore .` undoes the other changes"))
}
