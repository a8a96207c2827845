//! The documents of `metrics.k8s.io`, which `kubectl top` reads.

use serde_json::{Value, json};
use skep_api::{Kind, Object, Time};

use crate::{Sample, Window};

const API_VERSION: &str = "metrics.k8s.io/v1beta1";

/// The `NodeMetrics` or `PodMetrics` of an object; `None` without a recent reading.
pub fn document(window: &Window, object: &Object, now: Time) -> Option<Value> {
    let (sample, field, value) = match object {
        Object::Node(node) => {
            let sample = window.node(&node.metadata.name, now)?;
            (sample, "usage", usage(&sample))
        }
        Object::Pod(pod) if !pod.is_terminal() => {
            let pod = window.pod(pod, now)?;
            let containers = pod
                .containers
                .iter()
                .map(|(name, sample)| json!({ "name": name, "usage": usage(sample) }));
            (pod.total, "containers", containers.collect())
        }
        _ => return None,
    };
    let mut metadata = json!(object.key());
    metadata["labels"] = json!(object.meta().labels);
    metadata["creationTimestamp"] = json!(now.whole_secs());
    Some(json!({
        "apiVersion": API_VERSION,
        "kind": format!("{}Metrics", object.kind()),
        "metadata": metadata,
        "timestamp": sample.time.whole_secs(),
        "window": format!("{:.3}s", sample.window.as_secs_f64()),
        field: value,
    }))
}

/// Wraps the documents of nodes or pods in their list.
pub fn list(kind: Kind, items: Vec<Value>) -> Value {
    let mut list = json!({ "apiVersion": API_VERSION, "kind": format!("{kind}MetricsList"), "metadata": {} });
    list["items"] = items.into();
    list
}

fn usage(sample: &Sample) -> Value {
    json!({ "cpu": format!("{}n", sample.nanocores), "memory": format!("{}Ki", sample.memory_bytes >> 10) })
}
