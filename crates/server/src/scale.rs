//! The `Scale` of a workload, or of a custom object whose kind declares one.

use serde_json::{Value, json};
use skep_api::{Kind, LabelSelector, Object};
use skep_state::State;

use crate::failure::Failure;

pub(crate) const API_VERSION: &str = "autoscaling/v1";
pub(crate) const KIND: &str = "Scale";

/// The `Scale` of an object.
pub(crate) fn scale_of(state: &State, object: &Object) -> Result<Value, Failure> {
    let document = object.to_value();
    let [desired, observed, selector] =
        paths(state, object.kind())?.map(|path| steps(path).fold(&document, |value, name| &value[name]));
    let selector = match selector {
        _ if object.kind().is_custom() => selector.as_str().unwrap_or_default().to_owned(),
        labels if object.kind() == Kind::ReplicationController => LabelSelector {
            match_labels: serde_json::from_value(labels.clone()).unwrap_or_default(),
            ..LabelSelector::default()
        }
        .to_string(),
        labels => serde_json::from_value::<LabelSelector>(labels.clone())
            .unwrap_or_default()
            .to_string(),
    };
    let mut metadata = document["metadata"].as_object().cloned().unwrap_or_default();
    metadata.retain(|name, _| {
        ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"].contains(&name.as_str())
    });
    Ok(json!({
        "apiVersion": API_VERSION, "kind": KIND, "metadata": metadata,
        "spec": { "replicas": desired.as_i64().unwrap_or(0) },
        "status": { "replicas": observed.as_i64().unwrap_or(0), "selector": selector },
    }))
}

/// A document of the kind that states nothing but its replicas.
pub(crate) fn as_patch(state: &State, kind: Kind, replicas: &Value) -> Result<Value, Failure> {
    let [desired, ..] = paths(state, kind)?;
    Ok(steps(desired).rfold(replicas.clone(), |inner, name| json!({ name: inner })))
}

/// Where a kind has its desired replicas, its observed replicas and its selector.
pub(crate) fn paths(state: &State, kind: Kind) -> Result<[&str; 3], Failure> {
    if matches!(
        kind,
        Kind::Deployment | Kind::ReplicaSet | Kind::ReplicationController | Kind::StatefulSet
    ) {
        return Ok([".spec.replicas", ".status.replicas", ".spec.selector"]);
    }
    let definition = state.catalog().definition(kind);
    let scale = definition.and_then(|definition| {
        definition
            .versions()
            .into_iter()
            .find_map(|version| version.scale())
    });
    let scale = scale.ok_or_else(|| Failure::BadRequest(format!("{} have no scale", kind.plural())))?;
    Ok([
        &scale.spec_replicas_path,
        &scale.status_replicas_path,
        &scale.label_selector_path,
    ])
}

fn steps(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.trim_start_matches('.').split('.')
}
