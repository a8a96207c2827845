//! The annotations with which users of Helm, Flux and Argo CD tell their tool to leave an object alone. Flux also reads them as labels.

use std::fmt;

use futures::{StreamExt, TryStreamExt, stream};
use serde_json::Value;
use skep_client::{Context, Header, discovery, documents::Document, errors, format::object_name, reads};

const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
const ARGO_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const HELM_HOOK: &str = "helm.sh/hook";
const FLUX_APPLY: &str = "kustomize.toolkit.fluxcd.io/ssa";
const FLUX_IGNORE: Mark<'_> = Mark(FLUX_APPLY, "Ignore");
const FLUX_DISABLED: Mark<'_> = Mark("kustomize.toolkit.fluxcd.io/reconcile", "disabled");

const AGAINST_DELETION: [Mark<'_>; 8] = [
    Mark("helm.sh/resource-policy", "keep"),
    Mark("kustomize.toolkit.fluxcd.io/prune", "disabled"),
    FLUX_DISABLED,
    FLUX_IGNORE,
    Mark(ARGO_OPTIONS, "Prune=false"),
    Mark(ARGO_OPTIONS, "Prune=confirm"),
    Mark(ARGO_OPTIONS, "Delete=false"),
    Mark(ARGO_OPTIONS, "Delete=confirm"),
];

/// The hooks that are part of an installation or an upgrade.
const RELEASE_HOOKS: [&str; 8] = [
    "PreSync",
    "Sync",
    "PostSync",
    "crd-install",
    "pre-install",
    "post-install",
    "pre-upgrade",
    "post-upgrade",
];

/// The most reads in flight.
const CONCURRENCY: usize = 16;

/// A key and a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark<'a>(&'static str, &'a str);

/// The mark that protects a live object from pruning.
pub(crate) fn against_deletion(object: &Value) -> Option<Mark<'_>> {
    AGAINST_DELETION
        .into_iter()
        .find(|mark| mark.is_on(object))
        .or_else(|| against_creation(object))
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

/// Drops the manifests that are not meant for a release, with a warning for each.
pub(crate) fn retain_released(ctx: &Context, manifests: &mut Vec<Value>) {
    manifests.retain(|manifest| {
        let mark = against_creation(manifest);
        if let Some(mark) = mark {
            ctx.warn(format_args!(
                "{} is not applied: it has {mark}",
                object_name(manifest)
            ));
        } else if let Some(hook) = hook(manifest) {
            ctx.warn(format_args!(
                "{} is applied like any other object, although it has {hook}",
                object_name(manifest)
            ));
        }
        mark.is_none()
    });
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

/// Hooks for deletions, failures, rollbacks and tests, and those that are unknown.
fn against_creation(object: &Value) -> Option<Mark<'_>> {
    let is_for_others = |Mark(_, events): &Mark<'_>| {
        lists(events, "Skip") || !RELEASE_HOOKS.iter().any(|event| lists(events, event))
    };
    hook(object)
        .filter(is_for_others)
        .or(Some(FLUX_IGNORE).filter(|mark| mark.is_on(object)))
}

/// Argo CD's own annotation goes before Helm's.
fn hook(object: &Value) -> Option<Mark<'_>> {
    let stated = |key| {
        Some(Mark(
            key,
            Header::of(object)
                .annotation(key)
                .filter(|events| !events.is_empty())?,
        ))
    };
    stated(ARGO_HOOK).or_else(|| stated(HELM_HOOK))
}

fn lists(list: &str, word: &str) -> bool {
    list.split(',').any(|item| item.trim().eq_ignore_ascii_case(word))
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
            (ARGO_HOOK, "PostDelete,SyncFail", "create delete"),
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
