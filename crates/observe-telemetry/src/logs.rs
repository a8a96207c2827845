//! Containers' lines, events and lines of the audit log as log records, with the attributes of OpenTelemetry's conventions.

use skep_api::{Event, EventType, Time};
use skep_proto::ContainerLog;

use crate::{
    Attributes, Batch,
    batch::Packer,
    otlp::{AnyValue, KeyValue, LogRecord, Resource, nanos},
};

/// `SEVERITY_NUMBER_INFO` and `SEVERITY_NUMBER_WARN`.
const INFO: i32 = 9;
const WARN: i32 = 13;

/// A longer line of the audit log is cut, so that the receiver does not refuse its whole batch.
const AUDIT_BYTES_MAX: usize = 512 << 10;

/// The lines that a node has shipped, from the time `since` on: nodes ship for the oldest export.
pub fn of_containers<'a>(
    common: &Attributes,
    node: &str,
    containers: impl Iterator<Item = &'a ContainerLog>,
    since: Time,
    now: Time,
) -> Vec<Batch> {
    let mut packer = Packer::new("skep.logs");
    for container in containers {
        let resource = Resource::new(common, container_attributes(node, container));
        for line in container
            .lines
            .iter()
            .filter(|line| line.time_nanos / 1_000_000 >= since.as_millis())
        {
            let record = LogRecord {
                time_nanos: line.time_nanos.max(0).unsigned_abs(),
                attributes: vec![KeyValue::text(
                    "log.iostream",
                    if line.stderr { "stderr" } else { "stdout" },
                )],
                ..record(&line.text, now)
            };
            packer.add(&resource, &record);
        }
    }
    packer.finish()
}

/// An event that repeats is sent again, with a higher count.
pub fn of_events<'a>(common: &Attributes, events: impl Iterator<Item = &'a Event>, now: Time) -> Vec<Batch> {
    let mut packer = Packer::new("skep.events");
    for event in events {
        let object = &event.involved_object;
        let (severity, severity_text) = if event.r#type == EventType::Warning {
            (WARN, "Warning")
        } else {
            (INFO, "Normal")
        };
        let of_object = [
            ("k8s.namespace.name", &object.namespace),
            ("k8s.object.kind", &object.kind),
            ("k8s.object.name", &object.name),
            ("k8s.object.uid", &object.uid),
            ("k8s.node.name", &event.source.host),
        ];
        let of_event = [
            KeyValue::text("k8s.event.reason", &event.reason),
            KeyValue::text("k8s.event.name", &event.metadata.name),
            KeyValue::text("k8s.event.reporting_controller", event.reporter()),
            KeyValue::integer("k8s.event.count", event.occurrences().into()),
        ];
        let record = LogRecord {
            time_nanos: nanos(event.last_seen().unwrap_or(now).as_millis()),
            severity,
            severity_text: severity_text.to_owned(),
            attributes: of_event.into_iter().filter(KeyValue::is_stated).collect(),
            ..record(&event.message, now)
        };
        let resource = Resource::new(common, of_object.map(|(key, value)| KeyValue::text(key, value)));
        packer.add(&resource, &record);
    }
    packer.finish()
}

/// Each line's JSON is the body of its record.
pub fn of_audit(common: &Attributes, server: &str, lines: &[(Time, String)]) -> Vec<Batch> {
    let mut packer = Packer::new("skep.audit");
    let resource = Resource::new(common, [KeyValue::text("service.instance.id", server)]);
    for (time, line) in lines {
        let line = line[..line.floor_char_boundary(AUDIT_BYTES_MAX)].trim_end();
        packer.add(&resource, &record(line, *time));
    }
    packer.finish()
}

fn record(body: &str, now: Time) -> LogRecord {
    let time_nanos = nanos(now.as_millis());
    LogRecord {
        time_nanos,
        observed_time_nanos: time_nanos,
        body: Some(AnyValue::of_text(body)),
        ..LogRecord::default()
    }
}

fn container_attributes(node: &str, log: &ContainerLog) -> Vec<KeyValue> {
    let labels = std::collections::BTreeMap::from_iter(&log.pod_labels);
    let service = ["app.kubernetes.io/name", "app"]
        .into_iter()
        .find_map(|key| log.pod_labels.get(key));
    let names = [
        ("service.name", service.unwrap_or(&log.container).as_str()),
        ("k8s.node.name", node),
        ("k8s.namespace.name", &log.namespace),
        ("k8s.pod.name", &log.pod),
        ("k8s.pod.uid", &log.pod_uid),
        ("k8s.container.name", &log.container),
        ("container.id", &log.container_id),
        ("container.image.name", &log.image),
    ];
    let labels = labels
        .into_iter()
        .map(|(key, value)| KeyValue::text(&format!("k8s.pod.label.{key}"), value));
    let restarts = KeyValue::integer("k8s.container.restart_count", log.restarts.into());
    names
        .map(|(key, value)| KeyValue::text(key, value))
        .into_iter()
        .chain([restarts])
        .chain(labels)
        .collect()
}

#[cfg(test)]
mod tests {
    use skep_proto::LogLine;

    use super::*;

    #[test]
    fn lines_from_before_an_export_are_left_out() {
        let line = |(time_nanos, text): (i64, &str)| LogLine {
            time_nanos,
            text: text.to_owned(),
            ..LogLine::default()
        };
        let log = ContainerLog {
            lines: [(999_999_999, "too early"), (1_000_000_000, "in time")]
                .map(line)
                .into(),
            ..ContainerLog::default()
        };
        let time = Time::from_secs(1);
        let batches = of_containers(&Attributes::new(), "node", [&log].into_iter(), time, time);
        let sent = String::from_utf8_lossy(&batches[0].decompress().unwrap()).into_owned();
        assert!(sent.contains("in time") && !sent.contains("too early"), "{sent}");
    }
}
