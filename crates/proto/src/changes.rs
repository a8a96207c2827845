//! Recorded changes as JSON, for `skep changes -o json` and the dashboard.

use serde_json::{Value, json};
use skep_api::Time;

use crate::{ChangesResponse, RecordedChange};

impl ChangesResponse {
    /// The response as a document, with times in RFC 3339.
    pub fn to_value(&self) -> Value {
        let gaps = self.gaps.iter().map(|gap| json!({ "from": Time::from_millis(gap.from_millis), "to": Time::from_millis(gap.to_millis) }));
        json!({
            "changes": self.changes.iter().map(document).collect::<Value>(),
            "omitted": self.omitted,
            "gaps": gaps.collect::<Value>(),
        })
    }
}

fn document(change: &RecordedChange) -> Value {
    let object = change.r#ref.clone().unwrap_or_default();
    let fields = change
        .fields
        .iter()
        .map(|field| json!({ "field": field.field, "before": field.before, "after": field.after }));
    json!({
        "time": Time::from_millis(change.time_millis),
        "object": { "kind": object.kind, "namespace": object.namespace, "name": object.name },
        "summary": change.summary,
        "user": change.user,
        "manager": change.manager,
        "fields": fields.collect::<Value>(),
        "fieldsOmitted": change.fields_omitted,
        "effects": change.effects.iter().map(document).collect::<Value>(),
        "effectsOmitted": change.effects_omitted,
    })
}
