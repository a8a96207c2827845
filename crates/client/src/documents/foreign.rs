//! Explains documents of kinds that skep does not have, once for each kind.

use std::collections::BTreeMap;

use anyhow::anyhow;
use serde_json::Value;
use skep_api::{DecodeError, Kind, Object};

/// The most names in a message.
const NAMES_MAX: usize = 8;

/// The errors for documents of unknown kinds in a file.
pub(super) fn errors(origin: &str, documents: &[Value]) -> Vec<anyhow::Error> {
    let mut unknown: BTreeMap<(String, String), Vec<String>> = BTreeMap::new();
    let mut errors = Vec::new();
    for document in documents {
        if let Some(what) = other_file(origin, document) {
            errors.push(anyhow!("{origin}: {what}"));
            continue;
        }
        match Object::kind_of(document) {
            Ok(_) => {}
            Err(DecodeError::UnknownKind { api_version, kind }) => {
                let name = document["metadata"]["name"].as_str().unwrap_or("?").to_owned();
                unknown.entry((api_version, kind)).or_default().push(name);
            }
            Err(error) => errors.push(anyhow!("{origin}: {error}")),
        }
    }
    errors.extend(unknown.into_iter().map(|((version, kind), names)| {
        let known = Kind::from_alias(&kind);
        let hint = known.map_or_else(
            || "`skep api-resources` lists what there is".to_owned(),
            |known| {
                if known.yields_name() && !version.starts_with(known.group()) {
                    format!(
                        "install its CustomResourceDefinition, or use skep's own kind: `skep explain {}`",
                        known.singular()
                    )
                } else {
                    format!("write `kind: {known}` and `apiVersion: {}`", known.api_version())
                }
            },
        );
        anyhow!(
            "{origin}: no matches for kind \"{kind}\" in version \"{version}\"{}; {hint}",
            listed(&names)
        )
    }));
    errors
}

fn listed(names: &[String]) -> String {
    match names.len() {
        1 if names[0] == "?" => String::new(),
        count if count > NAMES_MAX => format!(
            " ({} and {} more)",
            names[..NAMES_MAX].join(", "),
            count - NAMES_MAX
        ),
        _ => format!(" ({})", names.join(", ")),
    }
}

/// Recognizes files of other programs, and explains how to get manifests from them.
fn other_file(origin: &str, document: &Value) -> Option<String> {
    let has = |field: &str| !document[field].is_null();
    let (directory, file) = origin.rsplit_once('/').unwrap_or((".", origin));
    let is_kustomization = document["kind"] == "Kustomization"
        || !has("kind") && matches!(file, "kustomization.yaml" | "kustomization.yml" | "Kustomization");
    let is_chart = file == "Chart.yaml" && !has("kind") && has("name");
    let is_compose = document["services"].is_object() && !has("kind");
    let group = document["apiVersion"]
        .as_str()
        .and_then(|version| version.split('/').next());
    let kind = document["kind"].as_str().unwrap_or_default();
    let program = match (group.unwrap_or_default(), kind) {
        ("kustomize.toolkit.fluxcd.io" | "helm.toolkit.fluxcd.io" | "source.toolkit.fluxcd.io", _) => {
            Some("Flux")
        }
        ("argoproj.io", "Application" | "ApplicationSet") => Some("Argo CD"),
        ("helm.cattle.io", _) => Some("k3s' Helm controller"),
        _ => None,
    };
    if let Some(program) = program {
        Some(format!(
            "the {kind} {} needs {program}: install that, or rewrite the files with `skep convert --to application`",
            document["metadata"]["name"].as_str().unwrap_or("?")
        ))
    } else if is_kustomization {
        Some(format!(
            "is a kustomization, from which manifests are made: `skep apply -k {directory}`"
        ))
    } else if is_chart {
        Some(format!(
            "is a Helm chart, from which manifests are made: `helm template {directory} | skep apply -f -`"
        ))
    } else if is_compose {
        Some("is a Compose file: `skep stack up` runs it, `skep convert` makes manifests of it".to_owned())
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    fn error_text(origin: &str, documents: &[Value]) -> String {
        let errors = errors(origin, documents);
        errors.iter().map(|error| format!("{error}\n")).collect()
    }

    #[test]
    fn objects_of_one_unknown_kind_are_reported_together() {
        let scaler = |name: &str| {
            let metadata = json!({ "name": name });
            json!({ "apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler", "metadata": metadata })
        };
        expect![[r#"
            a.yaml: no matches for kind "VerticalPodAutoscaler" in version "autoscaling.k8s.io/v1" (shop, db); `skep api-resources` lists what there is
            a.yaml: no matches for kind "Gadget" in version "v1"; `skep api-resources` lists what there is
        "#]].assert_eq(&error_text(
            "a.yaml",
            &[
                scaler("shop"),
                scaler("db"),
                json!({ "apiVersion": "v1", "kind": "Gadget" }),
            ],
        ));
        let uppercase = json!({ "apiVersion": "v1", "kind": "DEPLOYMENT" });
        assert!(
            error_text("a.yaml", &[uppercase])
                .ends_with("write `kind: Deployment` and `apiVersion: apps/v1`\n")
        );
        let many: Vec<Value> = (0..23).map(|number| scaler(&format!("s{number}"))).collect();
        assert!(error_text("a.yaml", &many).contains("(s0, s1, s2, s3, s4, s5, s6, s7 and 15 more)"));
    }

    #[test]
    fn files_of_other_programs_are_recognized() {
        expect![[r#"
            compose.yaml: is a Compose file: `skep stack up` runs it, `skep convert` makes manifests of it
            app/kustomization.yaml: is a kustomization, from which manifests are made: `skep apply -k app`
            x.yaml: is a kustomization, from which manifests are made: `skep apply -k .`
            shop/Chart.yaml: is a Helm chart, from which manifests are made: `helm template shop | skep apply -f -`
            a.yaml: apiVersion: is missing; write for example `apiVersion: apps/v1` and `kind: Deployment`
        "#]].assert_eq(
            &(error_text("compose.yaml", &[json!({ "services": { "web": {} } })])
                + &error_text("app/kustomization.yaml", &[json!({ "resources": ["a.yaml"] })])
                + &error_text(
                    "x.yaml",
                    &[json!({ "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization" })],
                )
                + &error_text(
                    "shop/Chart.yaml",
                    &[json!({ "apiVersion": "v2", "name": "shop" })],
                )
                + &error_text("a.yaml", &[json!({ "a": 1 })])),
        );
    }
}
