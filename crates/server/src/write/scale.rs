//! The subresource `scale`, of workloads and of custom kinds that declare it.

use serde_json::{Value, json};
use skep_api::{
    FieldError, Kind, LabelSelector, Object, Reason,
    admit::{Decoded, Validation},
    merge::merge_patch,
};
use skep_state::State;

use super::{admission, carry_over::carried_over};
use crate::failure::Failure;

pub(super) const API_VERSION: &str = "autoscaling/v1";
pub(super) const KIND: &str = "Scale";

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

/// The live object with the replicas of a `Scale`.
pub(super) fn scaled(state: &State, live: &Object, scale: &Value) -> Result<Decoded, Failure> {
    let count = scale["spec"]["replicas"]
        .as_u64()
        .and_then(|count| i32::try_from(count).ok());
    let count = count.ok_or_else(|| {
        let cause = FieldError::new(
            "spec.replicas",
            Reason::Invalid,
            "must be a whole number, 0 or more",
        );
        admission::invalid(Some(live.kind()), live.key(), vec![cause])
    })?;
    let mut object = live.clone();
    match &mut object {
        Object::Deployment(deployment) => deployment.spec.replicas = count,
        Object::ReplicaSet(set) => set.spec.replicas = count,
        Object::ReplicationController(controller) => controller.spec.replicas = count,
        Object::StatefulSet(set) => set.spec.replicas = count,
        custom => {
            let document = merge_patch(&live.to_value(), &as_patch(state, live.kind(), &count.into())?);
            *custom = carried_over(
                live,
                admission::admit(state, document, None, Validation::Ignore)?.object,
            );
        }
    }
    Ok(Decoded {
        object,
        warnings: Vec::new(),
    })
}

/// Go's clients leave a zero out of the `Scale` that they send.
pub(super) fn with_zero(scale: Value) -> Value {
    if scale["spec"].is_null() || scale["spec"] == json!({}) {
        return merge_patch(&scale, &json!({ "spec": { "replicas": 0 } }));
    }
    scale
}

/// A document of the kind that states nothing but its replicas.
pub(super) fn as_patch(state: &State, kind: Kind, replicas: &Value) -> Result<Value, Failure> {
    let [desired, ..] = paths(state, kind)?;
    Ok(steps(desired).rfold(replicas.clone(), |inner, name| json!({ name: inner })))
}

/// Where a kind has its desired replicas, its observed replicas and its selector.
pub(super) fn paths(state: &State, kind: Kind) -> Result<[&str; 3], Failure> {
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
