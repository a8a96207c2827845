//! The annotations with which users of Helm, Flux and Argo CD tell their tool to leave an object alone. Flux also reads them as labels.

use std::fmt;

use futures::{StreamExt, TryStreamExt, stream};
use serde_json::Value;
use skep_api::{Application, ApplicationSource, Kind, merge::LAST_APPLIED};
use skep_client::{Context, Header, discovery, documents::Document, errors, reads};
use skep_deploy_render::object_name;

use crate::sync_order::{self, ARGO_OPTIONS, ARGO_WAVE, Hook, hook_annotation, lists};

pub(crate) const HELM_POLICY: &str = "helm.sh/resource-policy";
pub(crate) const HELM_RELEASE: &str = "meta.helm.sh/release-name";
const FLUX_APPLY: &str = "kustomize.toolkit.fluxcd.io/ssa";
const FLUX_IGNORE: Mark<'_> = Mark(FLUX_APPLY, "Ignore");
const FLUX_DISABLED: Mark<'_> = Mark("kustomize.toolkit.fluxcd.io/reconcile", "disabled");

const AGAINST_DELETION: [Mark<'_>; 8] = [
    Mark(HELM_POLICY, "keep"),
    Mark("kustomize.toolkit.fluxcd.io/prune", "disabled"),
    FLUX_DISABLED,
    FLUX_IGNORE,
    Mark(ARGO_OPTIONS, "Prune=false"),
    Mark(ARGO_OPTIONS, "Prune=confirm"),
    Mark(ARGO_OPTIONS, "Delete=false"),
    Mark(ARGO_OPTIONS, "Delete=confirm"),
];

/// The most reads in flight.
const CONCURRENCY: usize = 16;

/// A key and a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark<'a>(&'static str, &'a str);

/// The mark that protects a live object from pruning.
pub(crate) fn against_deletion(object: &Value) -> Option<Mark<'_>> {
    // A dropped child has this mark only so that Helm leaves its removal to the pruning.
    let is_dropped_child = Header::of(object).annotation(Application::DROPPED_BY).is_some()
        && Header::of(object).annotation(HELM_RELEASE).is_some();
    AGAINST_DELETION
        .into_iter()
        .filter(|mark| !is_dropped_child || mark.0 != HELM_POLICY)
        .find(|mark| mark.is_on(object))
        .or_else(|| against_creation(object))
}

/// True for the key of a mark that protects a live object.
pub(crate) fn is_protective(key: &str) -> bool {
    AGAINST_DELETION.iter().any(|mark| mark.0 == key)
}

/// The mark that keeps a manifest from being applied to its existing object.
pub(crate) fn against_update(manifest: &Value, live: &Value) -> Option<Mark<'static>> {
    let stated = [Mark(FLUX_APPLY, "IfNotPresent"), FLUX_DISABLED]
        .into_iter()
        .find(|mark| mark.is_on(manifest));
    stated.or_else(|| {
        [FLUX_DISABLED, FLUX_IGNORE]
            .into_iter()
            .find(|mark| mark.is_on(live))
    })
}

/// Drops the manifests that are not meant for a release, with a warning for each, and makes the others fit to be applied.
pub(crate) fn retain_released(ctx: &Context, manifests: &mut Vec<Value>) {
    manifests.retain_mut(|manifest| {
        sync_order::generate_name(manifest);
        if sync_order::is_of(manifest, Kind::Application) {
            strip_record(manifest);
        }
        let mark = against_creation(manifest);
        if let Some(mark) = mark {
            ctx.warn(format_args!(
                "{} is not applied: it has {mark}",
                object_name(manifest)
            ));
        } else if let Some(wave) = Header::of(manifest).annotation(ARGO_WAVE)
            && wave.parse::<i64>().is_err()
        {
            ctx.warn(format_args!(
                "{ARGO_WAVE} of {} is ignored: {wave:?} is no integer",
                object_name(manifest)
            ));
        }
        mark.is_none()
    });
}

/// Reduces an Application to the fields that people write, as its manifest may be the output of `get -o yaml`.
fn strip_record(app: &mut Value) {
    let recorded: [(&str, &[&str]); 5] = [
        ("", &["status"]),
        ("/spec", &["origin", "releases", "objects", "charts"]),
        (
            "/metadata",
            &[
                "uid",
                "resourceVersion",
                "generation",
                "creationTimestamp",
                "managedFields",
            ],
        ),
        ("/metadata/annotations", &Application::RECORD_ANNOTATIONS),
        (
            "/metadata/annotations",
            &[LAST_APPLIED, ApplicationSource::SYNC, ApplicationSource::CHECK],
        ),
    ];
    for (pointer, names) in recorded {
        if let Some(Value::Object(fields)) = app.pointer_mut(pointer) {
            fields.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
    // Else self-healing would resume a child in the middle of its rollback.
    if let Some(Value::Object(source)) = app.pointer_mut("/spec/source") {
        source.retain(|name, value| name != "suspend" || *value != false);
    }
}

/// Drops the documents whose existing objects are not to be changed, with a note for each.
pub(crate) async fn updatable(ctx: &Context, documents: Vec<Document>) -> anyhow::Result<Vec<Document>> {
    let has_custom = documents.iter().any(|document| document.id.kind.is_custom());
    let kinds = if has_custom {
        discovery::kinds(ctx).await?
    } else {
        Vec::new()
    };
    let checked = stream::iter(documents).map(async |document| {
        let id = &document.id;
        if (!id.kind.is_custom() || kinds.contains(&id.kind))
            && !id.name.is_empty()
            && let Some(Some(live)) = errors::if_permitted(reads::find(ctx, id).await)?
            && let Some(mark) = against_update(&document.value, &live)
        {
            ctx.note(format_args!("{id} stays as it is: it has {mark}"));
            return Ok(None);
        }
        anyhow::Ok(Some(document))
    });
    let checked: Vec<_> = checked.buffered(CONCURRENCY).try_collect().await?;
    Ok(checked.into_iter().flatten().collect())
}

/// Hooks for deletions, rollbacks and tests, and those that are unknown.
fn against_creation(object: &Value) -> Option<Mark<'_>> {
    let is_for_others = |Mark(_, events): &Mark<'_>| {
        lists(events, "Skip") || Hook::of(object).is_none() && !lists(events, "crd-install")
    };
    hook_annotation(object)
        .map(|(key, events)| Mark(key, events))
        .filter(is_for_others)
        .or(Some(FLUX_IGNORE).filter(|mark| mark.is_on(object)))
}

impl Mark<'_> {
    fn is_on(self, object: &Value) -> bool {
        let mut values = ["annotations", "labels"]
            .into_iter()
            .filter_map(|map| object["metadata"][map][self.0].as_str());
        values.any(|value| lists(value, self.1))
    }
}

impl fmt::Display for Mark<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the annotation {}={}", self.0, self.1)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::sync_order::{ARGO_HOOK, HELM_HOOK};

    #[test]
    fn each_mark_forbids_its_own_verbs() {
        for (key, value, forbidden) in [
            (ARGO_OPTIONS, "Validate=false, Prune=false", "delete"),
            (ARGO_OPTIONS, "PruneLast=true", ""),
            ("kustomize.toolkit.fluxcd.io/prune", "Disabled", "delete"),
            ("kustomize.toolkit.fluxcd.io/prune", "enabled", ""),
            (FLUX_DISABLED.0, "disabled", "update delete"),
            (FLUX_APPLY, "IfNotPresent", "update"),
            (FLUX_APPLY, "Ignore", "create update delete"),
            (ARGO_HOOK, "PostDelete", "create delete"),
            (ARGO_HOOK, "PostDelete,SyncFail", ""),
            (ARGO_HOOK, "PreSync", ""),
            (HELM_HOOK, "test", "create delete"),
            (HELM_HOOK, "pre-install,pre-delete", ""),
        ] {
            let object = json!({"metadata": {"annotations": {key: value}}});
            let verbs = [
                against_creation(&object).map(|_| "create"),
                against_update(&object, &object).map(|_| "update"),
                against_deletion(&object).map(|_| "delete"),
            ];
            assert_eq!(
                Vec::from_iter(verbs.into_iter().flatten()).join(" "),
                forbidden,
                "{key}={value}"
            );
        }
    }
}
