//! The review of a pod's binding, for the scheduler and for clients. The pod gets the binding's labels and annotations.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;
use skep_api::{Pod, StringMap, marks};
use skep_state::{Change, Precondition, State, Verb};

use super::{Chain, Request};
use crate::{failure::Failure, streams::Streams};

/// The change that carries out the Binding as webhooks and policies have left it, and their warnings.
pub(crate) async fn review_binding(
    streams: &Arc<Streams>,
    state: &State,
    request: Request<'_>,
    (mut binding, only_if): (Value, Precondition),
) -> Result<(Change, Vec<String>), Failure> {
    let mut warnings = Vec::new();
    if let Some(mut chain) = Chain::of(streams, state, request, Value::default) {
        binding = chain.run(binding.clone(), &Ok).await?.unwrap_or(binding);
        warnings = chain.into_warnings();
    }
    let verb = Verb::Bind {
        pod: request.key.clone(),
        node: binding["target"]["name"].as_str().unwrap_or_default().to_owned(),
    };
    let Some(live) = state.get::<Pod>(request.key) else {
        return Ok((Change { only_if, verb }, warnings));
    };
    let mut pod = live.clone();
    let meta = &mut pod.metadata;
    for (field, own) in [
        ("labels", &mut meta.labels),
        ("annotations", &mut meta.annotations),
    ] {
        let stated = StringMap::deserialize(&binding["metadata"][field]).unwrap_or_default();
        own.extend(stated.into_iter().filter(|(key, _)| !key.contains(marks::PREFIX)));
    }
    if pod == *live {
        return Ok((Change { only_if, verb }, warnings));
    }
    let pod = pod.into();
    let mut causes = skep_api::validate::object(&pod);
    causes.retain(|cause| cause.field.starts_with("metadata"));
    if !causes.is_empty() {
        return Err(Failure::Invalid {
            kind: Some(request.kind),
            key: request.key.clone(),
            causes,
        });
    }
    let mut update = Change::update(pod);
    update.only_if.uid = only_if.uid.or(update.only_if.uid);
    update.only_if.revision = only_if.revision.or(update.only_if.revision);
    Ok((Change::new(Verb::All(vec![update, Change::new(verb)])), warnings))
}
