//! Names the pods that are not ready while an installation waits; Helm itself waits silently.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, reads::Listing};

const INTERVAL: Duration = Duration::from_secs(15);
const PODS_MAX: usize = 10;

/// Reports a line whenever a pod of the namespace has a new reason not to be ready.
pub(super) async fn report(ctx: &Context, namespace: &str) -> Infallible {
    let mut shown = BTreeSet::new();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let pods = Listing::new(Kind::Pod, namespace)
            .objects(ctx)
            .await
            .unwrap_or_default();
        let lines: BTreeSet<String> = pods.iter().filter_map(delay).take(PODS_MAX).collect();
        lines
            .difference(&shown)
            .for_each(|line| ctx.note(format_args!("  {line}")));
        shown = lines;
    }
}

fn delay(pod: &Value) -> Option<String> {
    let list = |field: &str| pod["status"][field].as_array().into_iter().flatten();
    let unmet = list("conditions").find(|condition| condition["status"] == "False");
    let unmet = unmet.filter(|_| pod["status"]["phase"] != "Succeeded")?;
    let states = list("initContainerStatuses")
        .chain(list("containerStatuses"))
        .map(|container| &container["state"]);
    let mut causes = states.flat_map(|state| [&state["waiting"], &state["terminated"]]);
    let cause = causes
        .find(|cause| cause.is_object() && cause["exitCode"] != 0)
        .unwrap_or(unmet);
    let parts: Vec<&str> = [&pod["metadata"]["name"], &cause["reason"], &cause["message"]]
        .into_iter()
        .filter_map(Value::as_str)
        .collect();
    Some(format!("pod {}", parts.join(": ")))
}
