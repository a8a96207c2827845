//! Reads metrics from the extension servers of `custom.metrics.k8s.io` and `external.metrics.k8s.io`, such as KEDA's.

use std::sync::Arc;

use serde_json::Value;
use skep_api::{
    APIService, HorizontalPodAutoscaler, Kind, LabelSelector, MetricSourceType, ObjectKey, Quantity,
    autoscaling::Metric,
};
use skep_controllers::autoscaler::{Series, Target};
use skep_server_rest::extension;
use skep_state::State;

use crate::{outbound::extension::connect, streams::Streams};

/// The values of a metric, or why there are none.
pub(super) type MetricResult = Result<Vec<Series>, String>;

const USER: &str = "system:serviceaccount:kube-system:horizontal-pod-autoscaler";

/// The APIService that has metrics of this type.
pub(super) fn of(state: &State, metric: &Metric<'_>) -> Option<APIService> {
    let names: &[&str] = match metric.r#type {
        MetricSourceType::External => &["v1beta1.external.metrics.k8s.io"],
        _ => &["v1beta2.custom.metrics.k8s.io", "v1beta1.custom.metrics.k8s.io"],
    };
    let mut services = names
        .iter()
        .filter_map(|name| state.get::<APIService>(&ObjectKey::cluster(*name)));
    services.find(|service| service.spec.service.is_some()).cloned()
}

pub(super) async fn query_metric(
    streams: &Arc<Streams>,
    service: &APIService,
    autoscaler: &HorizontalPodAutoscaler,
    metric: &Metric<'_>,
) -> MetricResult {
    let path = path(&streams.replica.view(), autoscaler, metric)?;
    let list = extension::get(connect(streams, service).await?, service, USER, &path).await?;
    list["items"]
        .as_array()
        .into_iter()
        .flatten()
        .map(series)
        .collect()
}

fn path(state: &State, autoscaler: &HorizontalPodAutoscaler, metric: &Metric<'_>) -> Result<String, String> {
    let mut query = form_urlencoded::Serializer::new(String::new());
    let mut select = |name, selector: Option<&LabelSelector>| {
        query.extend_pairs(selector.map(|selector| (name, selector.to_string())));
    };
    let own = metric.custom.and_then(|custom| custom.selector.as_ref());
    let subject = match (metric.r#type, metric.object) {
        (MetricSourceType::External, _) => String::new(),
        (_, Some(object)) if object.kind == Kind::Namespace.as_str() => "/metrics".to_owned(),
        (_, Some(object)) => {
            let group = object.api_version.rsplit_once('/').map_or("", |(group, _)| group);
            let kind = state
                .kinds()
                .find(|kind| kind.as_str() == object.kind && kind.group() == group);
            let kind = kind.ok_or_else(|| {
                format!(
                    "describedObject: {} has no kind {}",
                    object.api_version, object.kind
                )
            })?;
            format!("/{}/{}", kind.qualified(), segment(&object.name)?)
        }
        (_, None) => {
            select(
                "labelSelector",
                Target::of(state, autoscaler)?.selector.as_deref(),
            );
            "/pods/*".to_owned()
        }
    };
    select(
        if subject.is_empty() {
            "labelSelector"
        } else {
            "metricLabelSelector"
        },
        own,
    );
    let namespace = &autoscaler.metadata.namespace;
    Ok(format!(
        "/namespaces/{namespace}{subject}/{}?{}",
        segment(metric.name)?,
        query.finish()
    ))
}

/// A name as one segment of a path, which must not lead out of the autoscaler's namespace.
fn segment(name: &str) -> Result<String, String> {
    crate::outbound::extension::path_segment(name)
        .ok_or_else(|| format!("{name:?} is no name: it may not be `.` or `..`, or contain `/` or `%`"))
}

fn series(item: &Value) -> Result<Series, String> {
    let amount = item["value"]
        .as_str()
        .and_then(|text| text.parse::<Quantity>().ok());
    let value = amount.and_then(|amount| amount.decimal().parse::<f64>().ok());
    let described = &item["describedObject"];
    Ok(Series {
        pod: described["name"]
            .as_str()
            .filter(|_| described["kind"] == "Pod")
            .map(str::to_owned),
        value: value
            .filter(|value| value.is_finite() && *value >= 0.0)
            .ok_or("a value of the answer is no amount of load")?,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::MetricSpec;

    use super::*;

    fn path_of(metric: &Value) -> Result<String, String> {
        let mut autoscaler = HorizontalPodAutoscaler::default();
        "shop".clone_into(&mut autoscaler.metadata.namespace);
        let spec: MetricSpec = serde_json::from_value(metric.clone()).unwrap();
        path(&State::default(), &autoscaler, &spec.metric().unwrap())
    }

    #[test]
    fn a_metric_is_queried_within_the_namespace_of_its_autoscaler() {
        let named = |name| json!({ "name": name, "selector": { "matchLabels": { "queue": "mail" } } });
        let external = |name| json!({ "type": "External", "external": { "metric": named(name) } });
        assert_eq!(
            path_of(&external("s0|size")).unwrap(),
            "/namespaces/shop/s0%7Csize?labelSelector=queue%3Dmail"
        );
        path_of(&external("../other/size")).unwrap_err();

        let web = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" });
        let object =
            json!({ "type": "Object", "object": { "describedObject": web, "metric": named("hits") } });
        assert_eq!(
            path_of(&object).unwrap(),
            "/namespaces/shop/deployments.apps/web/hits?metricLabelSelector=queue%3Dmail"
        );
    }

    #[test]
    fn values_are_quantities_of_pods_or_of_nothing_in_particular() {
        let read =
            series(&json!({ "describedObject": { "kind": "Pod", "name": "a" }, "value": "1500m" })).unwrap();
        assert_eq!((read.pod.as_deref(), read.value), (Some("a"), 1.5));
        series(&json!({ "value": "-1" })).unwrap_err();
    }
}
