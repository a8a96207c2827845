//! [`Converter`]: turns one object into Applications, with the sources and names of all the others.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};

use crate::{
    Notes, Repository,
    draft::Draft,
    foreign::Foreign,
    json::{self, text},
    repository::is_same,
};

/// Added to the name of a Kustomization that a HelmRelease also has.
pub(crate) const SUFFIX: &str = "-manifests";

/// The choices of the command line.
#[derive(Debug, Default)]
pub struct Options {
    /// Replaces the URL of the repository that has the files.
    pub url: Option<String>,
    /// Replaces its branch.
    pub branch: Option<String>,
    /// Replaces the Secret with its login.
    pub secret: Option<String>,
    /// The name of one of Fleet's `targetCustomizations`.
    pub target: Option<String>,
    /// For the applications that get none from their objects.
    pub namespace: String,
}

#[derive(Clone)]
pub(crate) struct Converter<'a> {
    pub options: &'a Options,
    pub repository: &'a Repository,
    /// The foreign objects with their files. Among equals, the last one counts.
    pub known: Vec<(String, Value)>,
    /// The names and paths of the applications that are left out: their paths hold nothing else than dropped objects.
    pub obsolete: BTreeSet<(String, String)>,
    /// True for applications that render the files as they are before the conversion.
    pub keeps_patches: bool,
}

impl<'a> Converter<'a> {
    pub(crate) fn new(
        options: &'a Options,
        repository: &'a Repository,
        documents: impl Iterator<Item = (String, Value)>,
    ) -> Self {
        Self {
            options,
            repository,
            known: documents
                .filter(|(_, document)| Foreign::of(document).is_some())
                .collect(),
            obsolete: BTreeSet::new(),
            keeps_patches: false,
        }
    }

    /// The objects that take its place: itself, unless it is foreign.
    pub(crate) fn convert(
        &self,
        object: &Value,
        file: &str,
        is_patch: bool,
        notes: &mut Notes,
    ) -> anyhow::Result<Vec<Value>> {
        let Some(kind) = Foreign::of(object) else {
            return Ok(vec![object.clone()]);
        };
        if kind.is_dropped() {
            self.note_dropped(kind, object, notes);
            return Ok(Vec::new());
        }
        ensure!(
            object["sops"].is_null(),
            "is encrypted with SOPS: decrypt it, convert it, and encrypt it again"
        );
        let mut converted = match kind {
            Foreign::Application => self.argo_application(object, file, is_patch, notes)?,
            Foreign::ApplicationSet => self.application_set(object, file, notes)?,
            Foreign::Kustomization => vec![self.kustomization(Draft::new(object, file, is_patch, notes))?],
            Foreign::HelmRelease => vec![self.helm_release(Draft::new(object, file, is_patch, notes))?],
            _ => vec![self.helm_chart(Draft::new(object, file, is_patch, notes))?],
        };
        converted.retain(|application| !self.obsolete.contains(&name_and_path(application)));
        for application in converted.iter_mut().filter(|_| !self.keeps_patches) {
            if let Some(Value::Array(patches)) = application.pointer_mut("/spec/source/kustomize/patches") {
                self.patches(patches, file, notes)?;
            }
        }
        Ok(converted)
    }

    /// A kustomization may set the namespaces later, so those only rank the candidates; then the nearest file wins.
    pub(crate) fn find(&self, kind: &str, name: &str, namespace: &str, file: &str) -> Option<&Value> {
        let candidates = self
            .known
            .iter()
            .filter(|(_, object)| object["kind"] == kind && json::name(object) == name);
        let found = candidates.max_by_key(|(other, object)| {
            let stated = json::namespace(object);
            let shared = file
                .split('/')
                .zip(other.split('/'))
                .take_while(|(a, b)| a == b)
                .count();
            (
                namespace.is_empty() || stated == namespace,
                namespace.is_empty() || stated.is_empty(),
                shared,
            )
        });
        found.map(|(_, object)| object)
    }

    /// The name of the Application for an object.
    pub(crate) fn renamed(&self, kind: Foreign, name: &str) -> String {
        let is_taken = kind == Foreign::Kustomization && self.find("HelmRelease", name, "", "").is_some();
        format!("{name}{}", if is_taken { SUFFIX } else { "" })
    }

    /// True for the URL of the repository that has the files.
    pub(crate) fn is_own(&self, url: &str) -> bool {
        let bootstrapped = self
            .find("GitRepository", "flux-system", "", "")
            .map(|source| text(&source["spec"]["url"]));
        let known = [
            self.options.url.as_deref(),
            self.repository.origin.as_deref(),
            bootstrapped,
        ];
        known.into_iter().flatten().any(|own| is_same(own, url))
    }

    /// Completes `git` for the repository that has the files.
    pub(crate) fn follow_own(&self, source: &mut Value) -> anyhow::Result<()> {
        let options = self.options;
        let url = options
            .url
            .as_deref()
            .or(source["git"]["url"].as_str())
            .or(self.repository.origin.as_deref());
        let url = json!(url.context("the URL of the repository is not known: pass --git")?);
        let is_pinned = ["tag", "version", "commit"]
            .iter()
            .any(|field| !source["git"][field].is_null());
        source["git"]["url"] = url;
        if let Some(branch) = options.branch.as_deref().filter(|_| !is_pinned) {
            source["git"]["branch"] = branch.into();
        }
        if let Some(secret) = options.secret.as_deref() {
            source["secretName"] = secret.into();
        }
        Ok(())
    }

    fn note_dropped(&self, kind: Foreign, object: &Value, notes: &mut Notes) {
        if kind == Foreign::Accessory {
            notes.add(
                &json::title(object),
                "left out, as it serves only the program that skep replaces",
            );
        } else if object["kind"] == "HelmChartConfig"
            && self.find("HelmChart", json::name(object), "", "").is_none()
        {
            notes.add(
                &json::title(object),
                "left out, as its HelmChart is not among the files",
            );
        }
    }
}

pub(crate) fn name_and_path(application: &Value) -> (String, String) {
    (
        json::name(application).to_owned(),
        text(&application["spec"]["source"]["path"]).to_owned(),
    )
}
