//! Parses the steps of canary and blue/green rollouts.

use std::time::Duration;

use serde_json::Value;

use super::{
    Check, HttpCheck, Measurement, PrometheusCheck, Step, Strategy,
    fields::{self, Fields, Read, reported, whole},
};
use crate::{IntOrString, Reason, errors::Errors, path::Path, yaml};

/// The most steps in a list.
const STEPS_MAX: usize = 50;

/// The longest annotation with steps.
const TEXT_BYTES_MAX: usize = 16 * 1024;

/// The most measurements that a check may ask for or tolerate.
const COUNT_MAX: u16 = 1000;

const INTERVAL: Duration = Duration::from_secs(10);

/// How long old pods stay after the switch: proxies and clients learn of it late.
const KEEP_OLD: Duration = Duration::from_secs(30);

pub(super) fn canary(text: &str, path: &Path<'_>, errors: &mut Errors) -> Option<(Strategy, Vec<Step>)> {
    let steps = list(&reported(document(text), path, errors)?, path, errors)?;
    if !matches!(steps.first(), Some(Step::Pods(_))) {
        errors.invalid(
            path,
            "has to begin with the size of the canary, such as `- pods: 1`",
        );
    }
    let mut before: Option<&IntOrString> = None;
    for (index, step) in steps.iter().enumerate() {
        let Step::Pods(share) = step else { continue };
        let comparable = before
            .replace(share)
            .filter(|before| before.percent().is_some() == share.percent().is_some());
        let least = comparable.cloned().unwrap_or_default();
        if share.scaled(100, true) <= least.scaled(100, true) {
            let message = format!(
                "{share} must be more than {least}: a step states all new pods, not the additional ones"
            );
            errors.invalid(&path.index(index).field("pods"), message);
        }
    }
    Some((Strategy::Canary, steps))
}

pub(super) fn blue_green(text: &str, path: &Path<'_>, errors: &mut Errors) -> Option<(Strategy, Vec<Step>)> {
    let settings = reported(document(if text == "true" { "{}" } else { text }), path, errors)?;
    let mut fields = Fields::of(
        &settings,
        &["previewService", "before", "after", "keepOld"],
        path,
        errors,
    )?;
    let preview_service = fields.optional("previewService", fields::name);
    let keep_old = fields.optional("keepOld", fields::duration).unwrap_or(KEEP_OLD);
    let mut steps = vec![Step::Pods("100%".into())];
    steps.extend(gates(settings.get("before"), &path.field("before"), errors));
    steps.push(Step::Switch);
    steps.extend(gates(settings.get("after"), &path.field("after"), errors));
    steps.push(Step::Pause(Some(keep_old)));
    Some((Strategy::BlueGreen { preview_service }, steps))
}

fn gates(value: Option<&Value>, path: &Path<'_>, errors: &mut Errors) -> Vec<Step> {
    let steps = value
        .and_then(|value| list(value, path, errors))
        .unwrap_or_default();
    if let Some(index) = steps.iter().position(|step| !step.is_gate()) {
        let (field, why) = match steps[index] {
            Step::Traffic(_) => (
                "traffic",
                "is a canary step: blue/green moves all traffic at once",
            ),
            _ => ("pods", "is a canary step: blue/green starts all new pods at once"),
        };
        errors.forbidden(&path.index(index).field(field), why);
    }
    steps
}

pub(crate) fn document(text: &str) -> Read<Value> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!(
            "is {} bytes long, {TEXT_BYTES_MAX} are allowed",
            text.len()
        ));
    }
    let documents = yaml::documents(text).map_err(|error| {
        format!(
            "is not YAML: line {}, column {}: {}",
            error.line, error.column, error.message
        )
    })?;
    let [document] = <[Value; 1]>::try_from(documents).map_err(|_| "should be one YAML document")?;
    Ok(document)
}

fn list(value: &Value, path: &Path<'_>, errors: &mut Errors) -> Option<Vec<Step>> {
    let Some(items) = value.as_array().filter(|items| items.len() <= STEPS_MAX) else {
        errors.invalid(path, format!("should be a list of at most {STEPS_MAX} steps"));
        return None;
    };
    // Every step is read, so that all errors are reported at once.
    let items = items.iter().enumerate();
    let steps: Vec<_> = items
        .map(|(index, item)| step(item, &path.index(index), errors))
        .collect();
    steps.into_iter().collect()
}

fn step(value: &Value, path: &Path<'_>, errors: &mut Errors) -> Option<Step> {
    const KINDS: [&str; 6] = ["pods", "traffic", "pause", "http", "prometheus", "job"];
    let single = value.as_object().filter(|entries| entries.len() == 1);
    let Some((kind, value)) = single.and_then(|entries| entries.iter().next()) else {
        errors.invalid(
            path,
            format!("should be a mapping with exactly one of {}", KINDS.join(", ")),
        );
        return None;
    };
    let path = &path.field(kind);
    match kind.as_str() {
        "pods" => reported(fields::share(value), path, errors).map(Step::Pods),
        "traffic" => reported(percent(value), path, errors).map(Step::Traffic),
        "pause" => reported(pause(value), path, errors),
        "http" => check(value, &["port", "path", "status", "contains"], http, path, errors),
        "prometheus" => check(
            value,
            &["service", "namespace", "port", "query", "min", "max"],
            prometheus,
            path,
            errors,
        ),
        "job" => Fields::of(value, &["cronJob"], path, errors)?
            .required("cronJob", fields::name)
            .map(Step::Job),
        _ => {
            errors.push(path, Reason::Unknown, fields::unknown("step", kind, &KINDS));
            None
        }
    }
}

fn percent(value: &Value) -> Read<u8> {
    let percent = value
        .as_str()
        .and_then(|text| text.strip_suffix('%')?.parse().ok());
    percent
        .filter(|percent| *percent <= 100)
        .ok_or_else(|| format!("{value} is no share of the traffic: write 0% to 100%"))
}

fn pause(value: &Value) -> Read<Step> {
    let time = (value != "manual").then(|| fields::duration(value)).transpose();
    time.map(Step::Pause)
        .map_err(|why| format!("{why}; `manual` waits for a person"))
}

fn check(
    value: &Value,
    own: &[&str],
    measurement: fn(&mut Fields<'_>) -> Option<Measurement>,
    path: &Path<'_>,
    errors: &mut Errors,
) -> Option<Step> {
    let known = [own, &["count", "interval", "failureLimit"]].concat();
    let mut fields = Fields::of(value, &known, path, errors)?;
    Some(Step::Check(Check {
        count: fields.optional("count", whole(1..=COUNT_MAX)).unwrap_or(1),
        interval: fields.optional("interval", interval).unwrap_or(INTERVAL),
        failure_limit: fields.optional("failureLimit", whole(0..=COUNT_MAX)).unwrap_or(0),
        measurement: measurement(&mut fields)?,
    }))
}

/// Each measurement is a write to the log, so their rate is limited.
fn interval(value: &Value) -> Read<Duration> {
    let interval = Some(fields::duration(value)?).filter(|interval| interval.as_secs() > 0);
    interval.ok_or_else(|| "must be at least 1s".to_owned())
}

fn http(fields: &mut Fields<'_>) -> Option<Measurement> {
    Some(Measurement::Http(HttpCheck {
        path: fields
            .optional("path", request_path)
            .unwrap_or_else(|| "/".to_owned()),
        status: fields.optional("status", whole(200..=599)),
        contains: fields.optional("contains", fields::text).unwrap_or_default(),
        port: fields.required("port", whole(1..=u16::MAX))?,
    }))
}

fn request_path(value: &Value) -> Read<String> {
    let path = fields::text(value)?;
    let is_plain = |c: char| c.is_ascii_graphic() && !"\"#<>`".contains(c);
    if !path.starts_with('/') || !path.chars().all(is_plain) {
        return Err(format!(
            "{value} is not a percent-encoded path such as /health: the request goes to the new pods"
        ));
    }
    Ok(path)
}

fn prometheus(fields: &mut Fields<'_>) -> Option<Measurement> {
    let min = fields.optional("min", fields::number);
    let max = fields.optional("max", fields::number);
    match (min, max) {
        (None, None) => fields.invalid("needs min, max or both: the values of the query that pass"),
        (Some(min), Some(max)) if min > max => fields.invalid("min is more than max: no value could pass"),
        _ => {}
    }
    let query = fields.required("query", fields::text);
    Some(Measurement::Prometheus(PrometheusCheck {
        namespace: fields.optional("namespace", fields::name),
        port: fields.optional("port", whole(1..=u16::MAX)),
        service: fields.required("service", fields::name)?,
        query: query?,
        min,
        max,
    }))
}
