//! The annotations with which users of Helm, Flux and Argo CD tell their tool to leave an object alone. Flux also reads them as labels.

use std::fmt;

use serde_json::Value;
use skep_api::Application;
use skep_proto::Header;

use crate::sync_order::{ARGO_OPTIONS, Hook, hook_annotation, lists};

/// With the value `keep`, Helm does not delete the object.
pub const HELM_POLICY: &str = "helm.sh/resource-policy";
/// Names the Helm release of an object.
pub const HELM_RELEASE: &str = "meta.helm.sh/release-name";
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

/// A key and a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark<'a>(&'static str, &'a str);

/// The mark that protects a live object from pruning.
pub fn against_deletion(object: &Value) -> Option<Mark<'_>> {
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
pub fn is_protective(key: &str) -> bool {
    AGAINST_DELETION.iter().any(|mark| mark.0 == key)
}

/// The mark that keeps a manifest from being applied to its existing object.
pub fn against_update(manifest: &Value, live: &Value) -> Option<Mark<'static>> {
    let stated = [Mark(FLUX_APPLY, "IfNotPresent"), FLUX_DISABLED]
        .into_iter()
        .find(|mark| mark.is_on(manifest));
    stated.or_else(|| {
        [FLUX_DISABLED, FLUX_IGNORE]
            .into_iter()
            .find(|mark| mark.is_on(live))
    })
}

/// Hooks for deletions, rollbacks and tests, and those that are unknown.
pub fn against_creation(object: &Value) -> Option<Mark<'_>> {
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
        let header = Header::of(object);
        let mut values = [header.annotation(self.0), header.label(self.0)]
            .into_iter()
            .flatten();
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
