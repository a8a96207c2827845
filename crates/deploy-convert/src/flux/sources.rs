//! Copies the settings of Flux's sources into the applications that name them.

use anyhow::{Context as _, bail};
use serde_json::{Value, json};

use crate::{
    converter::Converter,
    draft::{Draft, name_rest},
    json::{self, items, text},
};

/// A source, and the rest of its `spec`.
struct Source<'a> {
    object: &'a Value,
    spec: Value,
}

impl Converter<'_> {
    /// Sets `git` or `oci`.
    pub(super) fn tree(&self, draft: &mut Draft<'_>, reference: &Value) -> anyhow::Result<()> {
        let reference = &match text(&reference["kind"]) {
            "ExternalArtifact" => self.behind_artifact(draft, &reference["name"])?,
            _ => reference.clone(),
        };
        match (text(&reference["kind"]), self.source(draft, reference)) {
            // Flux's installers create it, and not all of them commit it.
            ("GitRepository", Err(_)) if reference["name"] == "flux-system" => {
                self.follow_own(&mut draft.source)
            }
            ("GitRepository", source) => self.git(draft, source?),
            ("OCIRepository", source) => artifact(draft, source?),
            (kind, _) => bail!(
                "sourceRef: the kind `{kind}` has no counterpart: keep the files in Git or in a registry"
            ),
        }
    }

    /// Sets `chart`, or the tree and the path of the chart.
    pub(super) fn chart(&self, draft: &mut Draft<'_>, reference: &Value) -> anyhow::Result<()> {
        if !matches!(text(&reference["kind"]), "HelmRepository" | "OCIRepository") {
            let chart = json::take(&mut draft.source, "chart").unwrap_or_default();
            draft.set_text("path", &json::join("", text(&chart["name"]))?);
            draft.set_default("type", "Helm");
            draft.carry("chart.spec.valuesFiles", "valuesFiles");
            if draft.take("chart.spec.reconcileStrategy") != "Revision" {
                draft.note("each change of the chart's files is now a release, also without a new version");
            }
            return self.tree(draft, reference);
        }
        draft.take("chart.spec.reconcileStrategy");
        let mut source = self.source(draft, reference)?;
        let url = source.take("url");
        if reference["kind"] == "HelmRepository" {
            source.take("type");
            draft.set_chart(&url, "")?;
        } else {
            draft.set_chart("", &url)?;
            source.take("layerSelector");
            draft.set("chart.version", "latest");
            draft.set_text("chart.version", &source.take("ref.tag"));
            draft.set_text("chart.version", &source.take("ref.semver"));
            draft.set_text("chart.digest", &source.take("ref.digest"));
        }
        source.finish(draft, "chart.secretName");
        Ok(())
    }

    fn source(&self, draft: &Draft<'_>, reference: &Value) -> anyhow::Result<Source<'_>> {
        let kind = text(&reference["kind"]);
        let name = text(&reference["name"]);
        let namespace = reference["namespace"]
            .as_str()
            .unwrap_or(json::namespace(draft.object));
        let object = self.find(kind, name, namespace, draft.file);
        let object =
            object.with_context(|| format!("the {kind} {name} is not among the files: add its manifest"))?;
        Ok(Source {
            object,
            spec: object["spec"].clone(),
        })
    }

    fn git(&self, draft: &mut Draft<'_>, mut source: Source<'_>) -> anyhow::Result<()> {
        let url = source.take("url");
        let name = source.take("ref.name");
        let named = match (name.strip_prefix("refs/heads/"), name.strip_prefix("refs/tags/")) {
            (Some(branch), _) => ("branch", branch.to_owned()),
            (_, Some(tag)) => ("tag", tag.to_owned()),
            _ if name.is_empty() => ("", String::new()),
            _ => bail!("ref.name: {name} is neither a branch nor a tag: name one of these, or a commit"),
        };
        // In Flux's order of precedence, and with its default.
        let references = [
            ("commit", source.take("ref.commit")),
            named,
            ("version", source.take("ref.semver")),
            ("tag", source.take("ref.tag")),
            ("branch", source.take("ref.branch")),
        ];
        let stated = references.into_iter().find(|(_, value)| !value.is_empty());
        let (field, value) = stated.unwrap_or(("branch", "master".to_owned()));
        draft.set("git", json!({ "url": url, field: value }));
        source.finish(draft, "secretName");
        if self.is_own(&url) {
            self.follow_own(&mut draft.source)?;
        }
        Ok(())
    }

    /// The source from which an ArtifactGenerator copies the draft's path. The path becomes the one in that source.
    fn behind_artifact(&self, draft: &mut Draft<'_>, name: &Value) -> anyhow::Result<Value> {
        let path = format!("{}/", text(&draft.source["path"]));
        let found = self.known.iter().rev().find_map(|(_, generator)| {
            let artifact = items(&generator["spec"]["artifacts"])
                .iter()
                .find(|one| one["name"] == *name)?;
            items(&artifact["copy"]).iter().find_map(|copy| {
                let below = path.strip_prefix(text(&copy["to"]).strip_prefix("@artifact/")?)?;
                let (alias, from) = text(&copy["from"])
                    .strip_prefix('@')?
                    .strip_suffix("**")?
                    .split_once('/')?;
                let source = items(&generator["spec"]["sources"])
                    .iter()
                    .find(|one| one["alias"] == alias)?;
                Some((source, format!("{from}{below}")))
            })
        });
        let (source, path) = found
            .context("no ArtifactGenerator copies its path as a whole directory: name a GitRepository")?;
        draft.set("path", json::join("", &path)?);
        draft.note("the path is read in its repository, without the other copies and the exclusions of the ArtifactGenerator");
        Ok(source.clone())
    }
}

impl Source<'_> {
    fn take(&mut self, path: &str) -> String {
        json::scalar(&json::take(&mut self.spec, path).unwrap_or_default())
    }

    fn finish(mut self, draft: &mut Draft<'_>, secret_field: &str) {
        let interval = self.take("interval");
        if !interval.is_empty() {
            draft.set_default("interval", interval);
        }
        if self.take("suspend") == "true" {
            draft.set("suspend", true);
        }
        if self.spec["provider"] == "generic" {
            self.take("provider");
        }
        let secret = self.take("secretRef.name");
        draft.set_text(secret_field, &secret);
        if !secret.is_empty() && json::namespace(self.object) != json::namespace(draft.object) {
            draft.note(format!(
                "the Secret {secret} of its source has to be in its own namespace: copy it there"
            ));
        }
        if !secret.is_empty() && text(&self.object["spec"]["url"]).starts_with("oci://") {
            draft.note(format!(
                "the Secret {secret} needs the keys `username` and `password`"
            ));
        }
        name_rest(draft.notes, &json::title(self.object), "spec", &self.spec);
    }
}

fn artifact(draft: &mut Draft<'_>, mut source: Source<'_>) -> anyhow::Result<()> {
    let [digest, range, tag] = ["ref.digest", "ref.semver", "ref.tag"].map(|field| source.take(field));
    let version = match (&*digest, &*range, &*tag) {
        ("", "", "") => ":latest".to_owned(),
        ("", "", tag) => format!(":{tag}"),
        ("", _, _) => bail!("ref.semver: only a chart follows a range in a registry: name a tag"),
        (digest, _, _) => format!("@{digest}"),
    };
    draft.set(
        "oci",
        format!("{}{version}", source.take("url").trim_start_matches("oci://")),
    );
    source.finish(draft, "secretName");
    Ok(())
}
