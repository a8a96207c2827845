//! Streams container events.

use std::collections::BTreeMap;

use bollard::{Docker as Client, models::EventMessage, query_parameters::EventsOptionsBuilder};
use futures::{StreamExt, future, stream::BoxStream};
use skep_agent_runtime::{Activity, ActivityKind, ContainerEvent, ContainerEventKind, RuntimeError};
use skep_api::Time;

use super::{convert, error};

/// Attributes that the engine adds to a container's labels in its events.
const NOT_LABELS: [&str; 6] = ["image", "name", "exitCode", "signal", "execID", "execDuration"];

pub(super) async fn watch(
    client: &Client,
    labels: &BTreeMap<String, String>,
) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError> {
    subscribe(client, labels, &["start", "die", "oom", "destroy"], event).await
}

pub(super) async fn activity(
    client: &Client,
    labels: &BTreeMap<String, String>,
) -> Result<BoxStream<'static, Activity>, RuntimeError> {
    let parse = |message: EventMessage| {
        let kind = match message.action.as_deref()? {
            "oom" => ActivityKind::OutOfMemory,
            action => ActivityKind::Exec(action.strip_prefix("exec_start: ")?.to_owned()),
        };
        Some(Activity {
            labels: convert::labels(Some(message.actor?.attributes?)),
            kind,
        })
    };
    subscribe(client, labels, &["exec_start", "oom"], parse).await
}

/// Starts at the engine's current time, so that events before the first read are not lost.
async fn subscribe<T: Send + 'static>(
    client: &Client,
    labels: &BTreeMap<String, String>,
    actions: &[&str],
    parse: fn(EventMessage) -> Option<T>,
) -> Result<BoxStream<'static, T>, RuntimeError> {
    let info = client.info().await.map_err(error::from)?;
    let mut filters = convert::label_filters(labels);
    filters.insert("type".to_owned(), vec!["container".to_owned()]);
    filters.insert(
        "event".to_owned(),
        actions.iter().map(ToString::to_string).collect(),
    );
    let mut options = EventsOptionsBuilder::new().filters(&filters);
    if let Some(now) = info.system_time.as_deref().and_then(epoch) {
        options = options.since(&now);
    }
    let messages = client.events(Some(options.build()));
    let ended = |failure: &bollard::errors::Error| tracing::debug!(error = %failure, "the engine's events have ended");
    Ok(messages
        .take_while(move |message| {
            future::ready(message.as_ref().inspect_err(|failure| ended(failure)).is_ok())
        })
        .filter_map(move |message| future::ready(message.ok().and_then(parse)))
        .boxed())
}

fn event(message: EventMessage) -> Option<ContainerEvent> {
    let kind = match message.action.as_deref()? {
        "start" => ContainerEventKind::Started,
        "die" => ContainerEventKind::Died,
        "oom" => ContainerEventKind::OutOfMemory,
        "destroy" => ContainerEventKind::Removed,
        _ => return None,
    };
    let actor = message.actor?;
    let mut labels = convert::labels(actor.attributes);
    labels.retain(|name, _| !NOT_LABELS.contains(&name.as_str()));
    Some(ContainerEvent {
        id: actor.id?,
        labels,
        kind,
    })
}

/// `seconds.nanoseconds`, the engine's time format.
fn epoch(text: &str) -> Option<String> {
    let millis = text.parse::<Time>().ok()?.as_millis();
    Some(format!(
        "{}.{:09}",
        millis.div_euclid(1000),
        millis.rem_euclid(1000) * 1_000_000
    ))
}
