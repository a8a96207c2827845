//! Argo CD's Application.

mod sets;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};

use crate::{
    Notes,
    converter::Converter,
    draft::Draft,
    json::{self, items, scalar, text},
};

/// skep always behaves like this.
const IMPLIED_OPTIONS: [&str; 2] = ["CreateNamespace=true", "PruneLast=true"];

impl Converter<'_> {
    /// One Application for each source that has objects; the others only lend values files.
    pub(crate) fn argo_application(
        &self,
        object: &Value,
        file: &str,
        is_patch: bool,
        notes: &mut Notes,
    ) -> anyhow::Result<Vec<Value>> {
        let sources = match items(&object["spec"]["sources"]) {
            [] => std::slice::from_ref(&object["spec"]["source"]),
            sources => sources,
        };
        let has_objects = |source: &&Value| source["ref"].is_null() || !source["path"].is_null();
        let mut applications = Vec::new();
        for source in sources.iter().filter(has_objects) {
            let mut single = object.clone();
            json::take(&mut single, "spec.sources");
            *json::slot(&mut single, "spec.source") = source.clone();
            let mut draft = Draft::new(&single, file, is_patch, notes);
            self.argo_source(&mut draft)?;
            self.values_files(&mut draft, sources)?;
            values(&mut draft)?;
            kustomize(&mut draft);
            policy(&mut draft);
            if !applications.is_empty() {
                let is_chart = !source["chart"].is_null() || !source["helm"].is_null();
                if is_chart {
                    draft.set_default("helm.releaseName", json::name(object));
                }
                draft.name = format!("{}-{}", draft.name, applications.len() + 1);
                draft.note("each of its sources is now an application of its own, and two cannot have the same object");
            }
            applications.push(draft.finish());
        }
        ensure!(
            !applications.is_empty(),
            "spec.sources: none has a `path` or a `chart`"
        );
        Ok(applications)
    }

    fn argo_source(&self, draft: &mut Draft<'_>) -> anyhow::Result<()> {
        let stated = &draft.object["spec"]["source"];
        let [url, revision, chart, _, _] = ["repoURL", "targetRevision", "chart", "ref", "name"]
            .map(|field| draft.take_text(&format!("source.{field}")));
        ensure!(
            !url.is_empty() || draft.is_patch,
            "spec.source.repoURL: is missing"
        );
        ensure!(
            stated["directory"]["jsonnet"]
                .as_object()
                .is_none_or(serde_json::Map::is_empty),
            "spec.source.directory.jsonnet: skep runs no Jsonnet: commit its output"
        );
        let path = json::join(
            "",
            text(&json::take(&mut draft.source, "path").unwrap_or_default()),
        )?;
        if !chart.is_empty() {
            let scheme = if url.contains("://") || url.is_empty() {
                ""
            } else {
                "oci://"
            };
            draft.set_text("chart.version", &revision);
            return draft.set_chart(&format!("{scheme}{url}"), &chart);
        }
        draft.set_text("path", &path);
        if !stated["helm"].is_null() {
            draft.set_default("type", "Helm");
        } else if stated["kustomize"].is_null() {
            draft.set_default("directory.recurse", false);
        }
        match url.strip_prefix("oci://") {
            Some(name) if revision.contains(':') => draft.set("oci", format!("{name}@{revision}")),
            Some(name) => draft.set("oci", format!("{name}:{revision}")),
            None => self.argo_git(draft, &url, &revision)?,
        }
        Ok(())
    }

    /// Argo CD asks the repository whether a name is a branch or a tag. Here its form decides.
    fn argo_git(&self, draft: &mut Draft<'_>, url: &str, revision: &str) -> anyhow::Result<()> {
        draft.set_text("git.url", url);
        let is_version = revision.contains('.')
            && revision
                .trim_start_matches('v')
                .starts_with(|c: char| c.is_ascii_digit());
        match revision.strip_prefix("refs/tags/") {
            _ if revision == "HEAD" => {}
            Some(tag) => draft.set("git.tag", tag),
            _ if revision.len() == 40 && revision.chars().all(|c| c.is_ascii_hexdigit()) => {
                draft.set("git.commit", revision);
            }
            _ if revision.contains(['*', '<', '>', '~', '^']) || (is_version && revision.ends_with(".x")) => {
                draft.set("git.version", revision);
            }
            _ if is_version => draft.set("git.tag", revision),
            _ => draft.set_text("git.branch", revision.trim_start_matches("refs/heads/")),
        }
        if self.is_own(url) {
            self.follow_own(&mut draft.source)?;
        }
        if draft.source["secretName"].is_null() && !url.is_empty() {
            draft.notes.add(
                url,
                "Argo CD's logins do not carry over: a private repository needs spec.source.secretName",
            );
        }
        Ok(())
    }

    fn values_files(&self, draft: &mut Draft<'_>, sources: &[Value]) -> anyhow::Result<()> {
        let own = &draft.object["spec"]["source"];
        let mut tree = own["chart"].is_null().then_some(own);
        let revision = |source: &Value| scalar(&source["targetRevision"]);
        for file in items(&draft.take("source.helm.valueFiles")).iter().map(text) {
            let path = match file.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
                Some((name, path)) => {
                    let lender = sources.iter().find(|source| source["ref"] == name);
                    let lender =
                        lender.with_context(|| format!("valueFiles: no source has `ref: {name}`"))?;
                    let tree = *tree.get_or_insert(lender);
                    ensure!(
                        tree["repoURL"] == lender["repoURL"] && revision(tree) == revision(lender),
                        "valueFiles: an application reads one revision of one Git repository: move {file} there"
                    );
                    self.argo_git(draft, text(&lender["repoURL"]), &revision(lender))?;
                    json::join("", path)?
                }
                None if own["chart"].is_null() && !file.contains("://") => {
                    json::join(text(&own["path"]), file)?
                }
                None if file == "values.yaml" => continue,
                None => bail!("valueFiles: {file} is not in Git: copy it there, or into `valuesObject`"),
            };
            draft.push("valuesFiles", path);
        }
        Ok(())
    }
}

/// `valuesObject` replaces `values`, and parameters win over both.
fn values(draft: &mut Draft<'_>) -> anyhow::Result<()> {
    let mut values = json::take(&mut draft.source, "helm.values").unwrap_or_default();
    let written = draft.take_text("source.helm.values");
    if values.is_null() && !written.is_empty() {
        values = skep_deploy_render::values::parse("spec.source.helm.values", &written)?;
    }
    for parameter in items(&draft.take("source.helm.parameters")) {
        let name = text(&parameter["name"]);
        let value = scalar(&parameter["value"]);
        json::assign(&mut values, name, &value, parameter["forceString"] == true)?;
        if value.contains("ARGOCD_") {
            draft.note(format!(
                "the parameter {name} has a variable of Argo CD: write its value"
            ));
        }
        if name.contains('[') && !draft.source["valuesFiles"].is_null() {
            draft.note(format!(
                "the parameter {name} now replaces the whole list of a values file"
            ));
        }
    }
    if !values.is_null() {
        draft.set("helm.values", values);
    }
    Ok(())
}

fn kustomize(draft: &mut Draft<'_>) {
    for image in items(&draft.take("source.kustomize.images")) {
        draft.push("kustomize.images", image_entry(text(image)));
    }
    if draft.take("source.kustomize.labelWithoutSelector") == true
        && let Some(pairs) = json::take(&mut draft.source, "kustomize.commonLabels")
    {
        let has_templates = draft.take("source.kustomize.labelIncludeTemplates") == true;
        draft.push(
            "kustomize.labels",
            json!({ "pairs": pairs, "includeTemplates": has_templates }),
        );
    }
}

/// From `[OLD=]NAME[:TAG][@DIGEST]`.
fn image_entry(image: &str) -> Value {
    let (old, new) = image.split_once('=').unwrap_or(("", image));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (new, tag) = new
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
        .unwrap_or((new, ""));
    let (name, new_name) = if old.is_empty() { (new, "") } else { (old, new) };
    let fields = [
        ("name", name),
        ("newName", new_name),
        ("newTag", tag),
        ("digest", digest),
    ];
    fields
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .collect()
}

fn policy(draft: &mut Draft<'_>) {
    let is_automated = draft.take("syncPolicy.automated.enabled") != false
        && draft.spec["syncPolicy"]["automated"].is_object();
    if !is_automated && !draft.is_patch {
        draft.set("suspend", true);
        draft.note("it was synced by hand, and so is suspended: without `suspend`, it follows its source");
    }
    match draft.take("syncPolicy.automated.prune").as_bool() {
        Some(prunes) => draft.set_flag("keepDropped", !prunes),
        None => draft.set_default("keepDropped", true),
    }
    for option in items(&draft.take("syncPolicy.syncOptions")).iter().map(text) {
        if !IMPLIED_OPTIONS.contains(&option) {
            draft.note(format!("the sync option {option} does not carry over"));
        }
    }
    if draft.spec["project"] == "default" {
        draft.take("project");
    }
    let cluster = draft.take_text("destination.server") + &draft.take_text("destination.name");
    if !matches!(&*cluster, "" | "in-cluster") && !cluster.starts_with("https://kubernetes.default.svc") {
        draft.suspend_for_other_cluster("spec.destination");
    }
}
