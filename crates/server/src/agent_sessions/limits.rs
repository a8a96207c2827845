//! How large what an agent reports may be: no node fills the servers, nor holds up what others report.

use serde_json::Value;
use skep_proto::EventReport;

/// Pods or events in one message; what agents send as well.
pub(super) const REPORTS_MAX: usize = 256;

/// The statuses in one message together: with those of others that share its entry, they are less than the log takes.
pub(super) const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The limit for a reported node or pod status. Fifty images of five long names come to a quarter of it, and so do the
/// last messages of fifteen containers.
pub(super) const DOCUMENT_BYTES_MAX: usize = 256 << 10;

/// As for the names of objects.
const NAME_BYTES_MAX: usize = 253;

/// As Kubernetes has it for the reasons of events.
const REASON_BYTES_MAX: usize = 128;

/// `spec.initContainers{NAME}` is the longest there is.
const FIELD_PATH_BYTES_MAX: usize = 256;

/// The bytes of a document, as text comes to; structure counts for little.
///
/// # Errors
/// Where they are more than [`DOCUMENT_BYTES_MAX`].
pub(super) fn document(value: &Value) -> Result<usize, String> {
    let bytes = size(value);
    within("it", bytes, DOCUMENT_BYTES_MAX).map(|()| bytes)
}

/// Refuses an event with a field that is too long. Its message is cut where events are made.
///
/// # Errors
/// Names the field.
pub(super) fn event(report: &EventReport) -> Result<(), String> {
    let fields = [
        ("namespace", &report.namespace, NAME_BYTES_MAX),
        ("name", &report.name, NAME_BYTES_MAX),
        ("uid", &report.uid, NAME_BYTES_MAX),
        ("fieldPath", &report.field_path, FIELD_PATH_BYTES_MAX),
        ("reason", &report.reason, REASON_BYTES_MAX),
    ];
    fields
        .into_iter()
        .try_for_each(|(name, text, max)| within(name, text.len(), max))
}

fn within(what: &str, bytes: usize, max: usize) -> Result<(), String> {
    if bytes <= max {
        return Ok(());
    }
    Err(format!("{what} has {bytes} bytes, and {max} are allowed"))
}

fn size(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 8,
        Value::String(text) => text.len() + 2,
        Value::Array(items) => items.iter().map(size).sum::<usize>() + 2,
        Value::Object(fields) => {
            fields
                .iter()
                .map(|(name, value)| name.len() + 4 + size(value))
                .sum::<usize>()
                + 2
        }
    }
}
