//! Flux's Kustomization and HelmRelease.

mod sources;

use anyhow::ensure;
use serde_json::{Value, json};
use skep_api::yaml;

use crate::{
    converter::Converter,
    draft::{Draft, name_rest},
    foreign::Foreign,
    json::{self, items, text},
};

impl Converter<'_> {
    pub(crate) fn kustomization(&self, mut draft: Draft<'_>) -> anyhow::Result<Value> {
        draft.name = self.renamed(Foreign::Kustomization, &draft.name);
        if let Some(path) = draft.source["path"].as_str() {
            let path = json::join("", path)?;
            draft.set("path", path);
        }
        let reference = draft.take("sourceRef");
        if !reference.is_null() || !draft.is_patch {
            self.tree(&mut draft, &reference)?;
        }
        if let Some(prunes) = draft.take("prune").as_bool() {
            draft.set_flag("keepDropped", !prunes);
        }
        if draft.take("decryption.provider").is_string() && draft.source["decryptionSecretName"].is_null() {
            draft.note("spec.decryption names no Secret: set spec.source.decryptionSecretName to one with an age key");
        }
        // Health is always followed.
        draft.take("wait");
        draft.set_default("type", "Kustomize");
        draft.set_default("mendDrift", true);
        self.common(&mut draft, Foreign::Kustomization);
        Ok(draft.finish())
    }

    pub(crate) fn helm_release(&self, mut draft: Draft<'_>) -> anyhow::Result<Value> {
        let reference = draft.take("chart.spec.sourceRef");
        let reference = json::take(&mut draft.spec, "chartRef").unwrap_or(reference);
        ensure!(
            !reference.is_null() || draft.is_patch,
            "names no source: if it is a patch, convert the output of kustomize, or use --in-place"
        );
        if !reference.is_null() {
            self.chart(&mut draft, &reference)?;
        }
        release(&mut draft);
        actions(&mut draft);
        for renderer in json::list(&mut draft.take("postRenderers")) {
            for field in ["kustomize.patches", "kustomize.images"] {
                for item in items(&json::take(renderer, field).unwrap_or_default()) {
                    draft.push(field, item.clone());
                }
            }
            name_rest(
                draft.notes,
                &json::title(draft.object),
                "spec.postRenderers",
                renderer,
            );
        }
        // A JSON patch can then add values.
        draft.set_default("helm", json!({}));
        self.common(&mut draft, Foreign::HelmRelease);
        Ok(draft.finish())
    }

    fn common(&self, draft: &mut Draft<'_>, kind: Foreign) {
        // It is the period of Flux's search for drift, which skep notices at once.
        draft.take("interval");
        if !draft.take("kubeConfig").is_null() {
            draft.suspend_for_other_cluster("spec.kubeConfig");
        }
        let labels = draft.take("commonMetadata.labels");
        if !labels.is_null() {
            draft.push("kustomize.labels", json!({ "pairs": labels }));
        }
        // `commonAnnotations` would also reach the templates of pods, and restart them.
        let annotations = draft.take("commonMetadata.annotations");
        if !annotations.is_null() {
            let patch = json!({ "apiVersion": "v1", "kind": "Any", "metadata": { "name": "any", "annotations": annotations } });
            draft.push(
                "kustomize.patches",
                json!({ "patch": yaml::to_string(&patch), "target": { "name": ".*" } }),
            );
        }
        if let Some(Value::Array(dependencies)) = draft.source.get_mut("dependsOn") {
            dependencies.retain_mut(|other| {
                if json::take(other, "readyExpr").is_some() {
                    draft.notes.add(
                        &json::title(draft.object),
                        "spec.dependsOn.readyExpr does not carry over",
                    );
                }
                let name = self.renamed(kind, text(&other["name"]));
                *json::field(other, "name") = name.as_str().into();
                self.obsolete.iter().all(|(obsolete, _)| *obsolete != name)
            });
        }
    }
}

/// The release keeps the name that Flux gives it.
fn release(draft: &mut Draft<'_>) {
    let own = json::namespace(draft.object);
    let target = draft.source["targetNamespace"].as_str().map(str::to_owned);
    if let Some(target) = &target {
        let name = format!("{target}-{}", draft.name);
        draft.set_default("helm.releaseName", name);
    }
    if draft.take("storageNamespace").as_str().unwrap_or(own) != target.as_deref().unwrap_or(own) {
        draft.note("Helm's records will be in the target namespace, where Flux has not kept them: the release's history starts anew");
    }
}

fn actions(draft: &mut Draft<'_>) {
    // A missing namespace is always created.
    draft.take("install.createNamespace");
    if let Some(policy) = draft.take("install.crds").as_str() {
        draft.set_flag("helm.skipCrds", policy == "Skip");
    }
    if draft.spec["upgrade"]["crds"] == "CreateReplace" && draft.source["helm"]["skipCrds"] != true {
        draft.take("upgrade.crds");
    }
    if draft.spec["install"]["disableHooks"] == draft.spec["upgrade"]["disableHooks"] {
        draft.take("install.disableHooks");
        draft.carry("upgrade.disableHooks", "helm.disableHooks");
    }
    if let Some(mode) = draft.take("driftDetection.mode").as_str() {
        draft.set_flag("mendDrift", mode == "enabled");
    }
    let retries = draft.spec["upgrade"]["remediation"]["retries"].as_i64();
    let stated = draft.take("upgrade.remediation.remediateLastFailure").as_bool();
    if let Some(remediates) = stated.or(retries.map(|retries| retries != 0)) {
        draft.set_flag("rollbackOnFailure", remediates);
    }
    if draft.spec["upgrade"]["remediation"]["strategy"] == "rollback" {
        draft.take("upgrade.remediation.strategy");
    }
}
