//! [`Wanted`]: a manifest of a release, as it would be written at one site.

use serde_json::Value;
use skep_access::User;
use skep_api::{ApplicationObject, Kind, Object};
use skep_state::State;

/// One manifest of the release.
pub(super) struct Wanted<'a> {
    /// The manifest, with its name and namespace filled in.
    pub document: Value,
    pub entry: ApplicationObject,
    /// `None` for a kind that the release itself defines, or nobody.
    pub kind: Option<Kind>,
    pub account: &'a User,
    pub is_hook: bool,
}

impl<'a> Wanted<'a> {
    pub(super) fn of(object: &Value, namespace: &str, account: &'a User, state: &State) -> Self {
        let text = |pointer: &str| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
        };
        let kind = Object::kind_of(object)
            .or_else(|_| state.catalog().kind_of(object))
            .ok();
        let entry = ApplicationObject {
            group: text("/apiVersion")
                .and_then(|version| version.split_once('/'))
                .unwrap_or_default()
                .0
                .to_owned(),
            kind: text("/kind").unwrap_or_default().to_owned(),
            namespace: if kind.is_none_or(Kind::namespaced) {
                text("/metadata/namespace").unwrap_or(namespace)
            } else {
                ""
            }
            .to_owned(),
            name: text("/metadata/name")
                .or(text("/metadata/generateName"))
                .unwrap_or_default()
                .trim_end_matches('-')
                .to_owned(),
            ..ApplicationObject::default()
        };
        let mut document = object.clone();
        if let Some(metadata) = document.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.insert("name".to_owned(), entry.name.as_str().into());
            metadata.insert("namespace".to_owned(), entry.namespace.as_str().into());
        }
        let hooks = [
            "/metadata/annotations/helm.sh~1hook",
            "/metadata/annotations/argocd.argoproj.io~1hook",
        ];
        let is_hook = hooks.into_iter().any(|pointer| text(pointer).is_some());
        Self {
            document,
            entry,
            kind,
            account,
            is_hook,
        }
    }

    /// What pods need comes before them.
    pub(super) fn rank(&self) -> u8 {
        match self.kind {
            Some(Kind::Namespace) => 0,
            Some(kind) if !kind.namespaced() => 1,
            Some(Kind::Job | Kind::Pod) => 3,
            Some(Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet) => 4,
            _ => 2,
        }
    }
}
