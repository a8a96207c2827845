//! Custom metrics without the I/O: whom to ask what, and the numbers in an answer.

use serde_json::Value;
use skep_api::{
    HorizontalPodAutoscaler, LabelSelectorOperator, LabelSelectorRequirement, MetricSourceType, ObjectKey,
    PodPhase, Resource,
    autoscaling::{METRICS, Metric, Origin, Source},
};
use skep_state::State;

use super::{Series, Target};
use crate::checks::service_pod;

/// The part of Prometheus' own error message that is passed on.
const MESSAGE_CHARS_MAX: usize = 200;

/// The pods to ask, with their ports; none for a configured source.
///
/// # Errors
/// If there is nobody to ask, or the Service does not invite the autoscaler's namespace.
pub fn pods_to_query(
    state: &State,
    autoscaler: &HorizontalPodAutoscaler,
    origin: &Origin,
) -> Result<Vec<(ObjectKey, u16)>, String> {
    let own = &autoscaler.metadata.namespace;
    match origin {
        Origin::Configured(_) => Ok(Vec::new()),
        Origin::Service {
            namespace,
            name,
            port,
        } => {
            let service = ObjectKey::new(namespace.as_ref().unwrap_or(own), name);
            Ok(vec![service_pod(state, own, &service, *port)?])
        }
        Origin::Pods(port) => {
            let target = Target::of(state, autoscaler)?;
            let running = target
                .pods()
                .into_iter()
                .filter(|pod| pod.status.phase == PodPhase::Running);
            Ok(running.map(|pod| (pod.key(), *port)).collect())
        }
    }
}

/// The source's query, or else the metric's name with its labels.
///
/// # Errors
/// If the name is none that Prometheus has.
pub fn promql(metric: &Metric<'_>, source: &Source, namespace: &str) -> Result<String, String> {
    if let Some(query) = &source.query {
        return Ok(query.clone());
    }
    if !metric
        .name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "_:".contains(c))
    {
        return Err(format!(
            "its name is not that of a Prometheus metric: give it a query in the annotation {METRICS}"
        ));
    }
    let mut matchers = Vec::new();
    if metric.r#type != MetricSourceType::External {
        matchers.push(matcher("namespace", "=", namespace));
    }
    matchers.extend(
        metric
            .object
            .map(|object| matcher(&object.kind.to_lowercase(), "=", &object.name)),
    );
    if let Some(selector) = metric.custom.and_then(|custom| custom.selector.as_ref()) {
        matchers.extend(
            selector
                .match_labels
                .iter()
                .map(|(key, value)| matcher(key, "=", value)),
        );
        matchers.extend(selector.match_expressions.iter().map(expression));
    }
    Ok(format!("{}{{{}}}", metric.name, matchers.join(",")))
}

fn expression(requirement: &LabelSelectorRequirement) -> String {
    let operator = match requirement.operator {
        LabelSelectorOperator::In => "=~",
        LabelSelectorOperator::NotIn => "!~",
        LabelSelectorOperator::Exists => "!=",
        LabelSelectorOperator::DoesNotExist => "=",
    };
    matcher(
        &requirement.key,
        operator,
        &requirement.values.join("|").replace('.', "[.]"),
    )
}

fn matcher(label: &str, operator: &str, value: &str) -> String {
    format!(
        "{}{operator}{}",
        label.replace(|c: char| !c.is_ascii_alphanumeric(), "_"),
        Value::from(value)
    )
}

/// The series in an answer of Prometheus, without those that are NaN.
///
/// # Errors
/// If the query has failed, or a value is negative or infinite.
pub fn series(status: u16, body: &[u8]) -> Result<Vec<Series>, String> {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    if let Some(error) = answer["error"]
        .as_str()
        .filter(|_| answer["errorType"].is_string())
    {
        let error: String = error
            .chars()
            .filter(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect();
        return Err(format!("the query has failed: {error}"));
    }
    let result = &answer["data"]["result"];
    let samples = match (answer["data"]["resultType"].as_str(), result.as_array()) {
        (Some("scalar"), _) => vec![(None, result)],
        (Some("vector"), Some(all)) => all
            .iter()
            .map(|one| (one["metric"]["pod"].as_str(), &one["value"]))
            .collect(),
        _ => {
            return Err(format!(
                "the answer (status {status}) holds neither an instant vector nor a scalar"
            ));
        }
    };
    let defined = samples.into_iter().filter(|(_, sample)| sample[1] != "NaN");
    defined
        .map(|(pod, sample)| {
            Ok(Series {
                pod: pod.map(str::to_owned),
                value: amount(&sample[1])?,
            })
        })
        .collect()
}

/// The number that is the whole answer, or the `field` of a JSON answer. Errors never quote the answer: readers of the
/// autoscaler may have no right to it.
///
/// # Errors
/// If the request has failed, or there is no such number.
pub fn number(status: u16, body: &[u8], field: Option<&str>) -> Result<f64, String> {
    if !(200..300).contains(&status) {
        return Err(format!("the answer has status {status}"));
    }
    let text = String::from_utf8_lossy(body);
    let text = text.trim_start_matches('\u{feff}');
    let answer = serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
    let Some(field) = field else {
        return amount(&answer);
    };
    let found = answer
        .get(field)
        .or_else(|| answer.pointer(&format!("/{}", field.replace('.', "/"))));
    amount(found.ok_or_else(|| format!("the answer is not JSON with the field {field}"))?)
}

fn amount(value: &Value) -> Result<f64, String> {
    match value.as_f64().or_else(|| value.as_str()?.trim().parse().ok()) {
        Some(number) if number.is_finite() && number >= 0.0 => Ok(number),
        Some(number) => Err(format!("the answer is {number}, which is no amount of load")),
        None => Err("the answer is not a number".to_owned()),
    }
}
