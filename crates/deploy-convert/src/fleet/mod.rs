//! Fleet's `fleet.yaml`, which describes the directory that it lies in.

mod overlays;

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_deploy_render::values::merge;

use crate::{
    Notes,
    converter::Converter,
    draft::{Draft, name_rest},
    json::{self, items, text},
};

impl Converter<'_> {
    pub(crate) fn fleet(&self, settings: &Value, file: &str, notes: &mut Notes) -> anyhow::Result<Value> {
        ensure!(
            self.repository.texts.contains_key(file),
            "is not tracked by Git: convert it in a clone, where the files beside it are read too"
        );
        let directory = json::split(file).0;
        let name = settings["name"]
            .as_str()
            .map_or_else(|| name_of(directory), str::to_owned);
        let object = json!({ "kind": "fleet.yaml", "metadata": { "name": name, "namespace": self.options.namespace }, "spec": settings });
        let mut draft = Draft::new(&object, file, false, notes);
        draft.take("name");
        self.customize(&mut draft);
        draft.set("targetNamespace", "default");
        for (from, to) in [
            ("defaultNamespace", "targetNamespace"),
            ("namespace", "targetNamespace"),
            ("paused", "suspend"),
            ("correctDrift.enabled", "mendDrift"),
        ] {
            draft.carry(from, to);
        }
        if !draft.spec["diff"].is_null() && json::take(&mut draft.source, "mendDrift").is_some() {
            draft
                .notes
                .add(file, "mendDrift is off, as it would reset the fields of `diff`");
        }
        let overlay = json::join(directory, &draft.take_text("kustomize.dir"))?;
        let has_chart = ["chart", "repo"]
            .iter()
            .any(|field| !text(&draft.spec["helm"][field]).is_empty());
        if has_chart
            || self
                .repository
                .texts
                .contains_key(&json::join(directory, "Chart.yaml")?)
        {
            self.fleet_chart(&mut draft, directory)?;
            self.inline_kustomization(&mut draft, &overlay)?;
        } else if self.repository.kustomization(&overlay).is_some() {
            draft.set_text("path", &overlay);
        } else {
            draft.set_text("path", directory);
            let mut excluded = overlays::convert(self.repository, &mut draft, directory)?;
            excluded.extend(self.nested_bundles(directory));
            draft.set("directory.exclude", format!("{{{}}}", excluded.join(",")));
        }
        if draft.source["chart"].is_null() || !draft.source["valuesFiles"].is_null() {
            self.follow_own(&mut draft.source)?;
        }
        name_rest(draft.notes, file, "", &draft.spec.take());
        Ok(draft.finish())
    }

    fn customize(&self, draft: &mut Draft<'_>) {
        let targets = draft.take("targetCustomizations");
        let targets = items(&targets);
        let wanted = self.options.target.as_deref();
        if let Some(mut target) = targets
            .iter()
            .find(|one| wanted == Some(text(&one["name"])))
            .cloned()
        {
            for field in [
                "name",
                "clusterName",
                "clusterSelector",
                "clusterGroup",
                "clusterGroupSelector",
            ] {
                json::take(&mut target, field);
            }
            if json::take(&mut target, "doNotDeploy") == Some(json!(true)) {
                target["paused"] = true.into();
            }
            merge(&mut draft.spec, target);
        } else if !targets.is_empty() {
            let names = Vec::from_iter(targets.iter().map(|one| text(&one["name"]))).join(", ");
            draft.notes.add(
                draft.file,
                format!("none of the targetCustomizations is applied: --target takes one of {names}"),
            );
        }
    }

    fn fleet_chart(&self, draft: &mut Draft<'_>, directory: &str) -> anyhow::Result<()> {
        let repository = draft.take_text("helm.repo");
        let chart = draft.take_text("helm.chart");
        if repository.is_empty() && !chart.contains(':') {
            draft.set_text("path", &json::join(directory, &chart)?);
        } else {
            draft.set_chart(&repository, if chart.is_empty() { &repository } else { &chart })?;
            let version = draft.take_text("helm.version");
            draft.set_text("chart.version", &version);
        }
        draft.carry("helm.releaseName", "helm.releaseName");
        draft.carry("helm.values", "helm.values");
        draft.carry("helm.atomic", "rollbackOnFailure");
        if let Some(seconds @ 1..) = draft.take("helm.timeoutSeconds").as_u64() {
            draft.set("timeout", format!("{seconds}s"));
        }
        for file in items(&draft.take("helm.valuesFiles")) {
            draft.push("valuesFiles", json::join(directory, text(file))?);
        }
        for entry in items(&draft.take("helm.valuesFrom")) {
            for (field, kind) in [("configMapKeyRef", "ConfigMap"), ("secretKeyRef", "Secret")] {
                let Some(object) = entry.get(field) else { continue };
                let key = object["key"].as_str().unwrap_or("values.yaml");
                draft.push(
                    "helm.valuesFrom",
                    json!({ "kind": kind, "name": object["name"], "valuesKey": key }),
                );
                draft.notes.add(
                    draft.file,
                    format!(
                        "the objects of helm.valuesFrom have to be in {}",
                        self.options.namespace
                    ),
                );
            }
        }
        note_differences(draft);
        Ok(())
    }

    /// Fleet adds the chart's output to the resources of this kustomization.
    fn inline_kustomization(&self, draft: &mut Draft<'_>, directory: &str) -> anyhow::Result<()> {
        let Some(mut fields) = self.repository.kustomization(directory) else {
            return Ok(());
        };
        let [merges, patches, operations, _, _] = [
            "patchesStrategicMerge",
            "patches",
            "patchesJson6902",
            "apiVersion",
            "kind",
        ]
        .map(|field| json::take(&mut fields, field).unwrap_or_default());
        draft.set("kustomize", fields);
        let merges = items(&merges).iter().map(|entry| {
            let field = if text(entry).contains('\n') {
                "patch"
            } else {
                "path"
            };
            json!({ field: entry })
        });
        for mut patch in merges.chain([items(&patches), items(&operations)].concat()) {
            if let Some(path) = json::take(&mut patch, "path") {
                let file = json::join(directory, text(&path))?;
                patch["patch"] = json!(
                    self.repository
                        .texts
                        .get(&file)
                        .with_context(|| format!("there is no YAML file {file}"))?
                );
            }
            draft.push("kustomize.patches", patch);
        }
        draft.notes.add(
            draft.file,
            "its kustomization is copied into spec.source.kustomize: change it there from now on",
        );
        Ok(())
    }

    /// The patterns of the subdirectories with a `fleet.yaml` of their own.
    fn nested_bundles(&self, directory: &str) -> Vec<String> {
        let names = self.repository.files_below(directory).into_keys();
        names
            .filter(|name| is_fleet_file(name) && name.contains('/'))
            .map(|name| format!("{}/*", json::split(name).0))
            .collect()
    }
}

pub(crate) fn is_fleet_file(file: &str) -> bool {
    matches!(json::split(file).1, "fleet.yaml" | "fleet.yml")
}

/// A name of an object for a directory.
pub(crate) fn name_of(directory: &str) -> String {
    let name = directory
        .to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    Some(name.trim_matches('-'))
        .filter(|name| !name.is_empty())
        .unwrap_or("main")
        .to_owned()
}

fn note_differences(draft: &mut Draft<'_>) {
    let helm = &draft.source["helm"];
    let values = helm["values"].to_string();
    let has_other_values = !helm["valuesFrom"].is_null() || !draft.source["valuesFiles"].is_null();
    for (applies, message) in [
        (
            helm["releaseName"].is_null(),
            "Fleet has named the release after its GitRepo: set spec.source.helm.releaseName to keep it",
        ),
        (
            values.contains("${") || values.contains("global.fleet."),
            "Fleet's templates in helm.values are not filled in: write their values",
        ),
        (
            has_other_values && !helm["values"].is_null(),
            "helm.values now win over valuesFiles and valuesFrom",
        ),
    ] {
        if applies {
            draft.notes.add(draft.file, message);
        }
    }
}
