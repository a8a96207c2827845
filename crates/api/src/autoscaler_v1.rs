//! `autoscaling/v1`, which `kubectl autoscale` writes: an autoscaler with a CPU target only.

use serde_json::{Map, Value, json};

use crate::marks::AUTOSCALING_V2;

const TARGET: &str = "targetCPUUtilizationPercentage";

/// Rewrites a manifest of an autoscaler in `autoscaling/v1`, and leaves any other.
pub fn upgrade(manifest: &mut Value) {
    if manifest["apiVersion"] == "autoscaling/v1" && manifest["kind"] == "HorizontalPodAutoscaler" {
        from_client(manifest);
    }
}

/// From `autoscaling/v2`.
pub fn to_client(document: &mut Value) {
    document["apiVersion"] = "autoscaling/v1".into();
    if let Some(status) = mapping(document, "/status") {
        let metrics = status.remove("currentMetrics").unwrap_or_default();
        status.retain(|name, _| !["conditions", "explanation"].contains(&name.as_str()));
        status.entry("currentReplicas").or_insert(0.into());
        if let Some(current) = list(&metrics)
            .iter()
            .find_map(|metric| utilization(metric, "current"))
        {
            status.insert("currentCPUUtilizationPercentage".to_owned(), current.clone());
        }
    }
    let Some(spec) = mapping(document, "/spec") else {
        return;
    };
    let [metrics, behavior] = ["metrics", "behavior"].map(|name| spec.remove(name).unwrap_or_default());
    let target = list(&metrics)
        .iter()
        .find_map(|metric| utilization(metric, "target"));
    spec.extend(target.map(|target| (TARGET.to_owned(), target.clone())));
    if !behavior.is_null() || list(&metrics).len() > usize::from(target.is_some()) {
        let carried = json!({"metrics": metrics, "behavior": behavior});
        document["metadata"]["annotations"][AUTOSCALING_V2] = carried.to_string().into();
    }
}

/// To `autoscaling/v2`.
pub fn from_client(document: &mut Value) {
    let Some(fields) = document.as_object_mut() else {
        return;
    };
    fields.insert("apiVersion".to_owned(), "autoscaling/v2".into());
    let carried =
        mapping(document, "/metadata/annotations").and_then(|annotations| annotations.remove(AUTOSCALING_V2));
    let carried: Value = carried
        .and_then(|text| serde_json::from_str(text.as_str()?).ok())
        .unwrap_or_default();
    let Some(spec) = mapping(document, "/spec") else {
        return;
    };
    let cpu = spec
        .remove(TARGET)
        .filter(|target| !target.is_null())
        .map(cpu_metric);
    let mut metrics = list(&carried["metrics"]).to_vec();
    let position = metrics
        .iter()
        .position(|metric| utilization(metric, "target").is_some());
    metrics.splice(position.map_or(0..0, |index| index..index + 1), cpu);
    if !metrics.is_empty() {
        spec.insert("metrics".to_owned(), metrics.into());
    }
    if !carried["behavior"].is_null() {
        spec.insert("behavior".to_owned(), carried["behavior"].clone());
    }
}

fn cpu_metric(percent: Value) -> Value {
    let mut metric =
        json!({"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization"}}});
    metric["resource"]["target"]["averageUtilization"] = percent;
    metric
}

/// The `target` or `current` percentage, if the metric is the utilization of CPU.
fn utilization<'a>(metric: &'a Value, field: &str) -> Option<&'a Value> {
    let resource = &metric["resource"];
    resource[field]
        .get("averageUtilization")
        .filter(|_| resource["name"] == "cpu")
}

fn mapping<'a>(document: &'a mut Value, pointer: &str) -> Option<&'a mut Map<String, Value>> {
    document.pointer_mut(pointer)?.as_object_mut()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_target_through_v1_keeps_other_metrics_and_the_behavior() {
        let autoscaler = |percent: i32| {
            json!({
                "apiVersion": "autoscaling/v2",
                "metadata": {"annotations": {}},
                "spec": {"metrics": [{"type": "Pods"}, cpu_metric(percent.into())], "behavior": {"scaleUp": {}}},
            })
        };
        let mut document = autoscaler(50);
        to_client(&mut document);
        assert_eq!(document["spec"], json!({TARGET: 50}));
        document["spec"][TARGET] = 70.into();
        from_client(&mut document);
        assert_eq!(document, autoscaler(70));
    }
}
