//! Estimates of the memory that objects take.

use serde_json::Value;
use skep_api::Object;

use crate::{Outcome, json_len::json_len};

/// Estimated memory of an object beyond its text: the typed fields, most of them empty.
pub(crate) const BESIDES_TEXT: u32 = 1536;

/// Estimated memory of a JSON mapping, whose smallest node has room for eleven entries.
const MAPPING_WEIGHT: usize = 640;

/// Estimated memory of any other JSON value beyond its text.
const VALUE_WEIGHT: usize = 32;

/// Estimated memory of a refusal.
const REFUSAL_WEIGHT: u32 = 512;

/// Estimated bytes of an object in the history or among the remembered outcomes. The same on every replica.
pub(crate) fn event_weight(object: &Object) -> u32 {
    let text = json_len(object).expect("objects hold nothing that JSON cannot hold");
    u32::try_from(text + untyped_weight(object) as u64)
        .unwrap_or(u32::MAX)
        .saturating_add(BESIDES_TEXT)
}

/// Estimated bytes of a remembered outcome. The same on every replica.
pub(crate) fn outcome_weight(outcome: &Outcome) -> u32 {
    outcome
        .as_ref()
        .map_or(REFUSAL_WEIGHT, |applied| event_weight(&applied.object))
}

/// The memory of untyped JSON beyond its text, which is many times that of the text.
fn untyped_weight(object: &Object) -> usize {
    match object {
        Object::Custom(custom) if custom.kind.is_custom() => custom.fields.values().map(tree_weight).sum(),
        Object::CustomResourceDefinition(resource) => {
            let versions = resource.spec.versions.iter();
            versions.map(|version| tree_weight(&version.schema_once())).sum()
        }
        _ => 0,
    }
}

fn tree_weight(value: &Value) -> usize {
    match value {
        Value::Object(fields) => MAPPING_WEIGHT + fields.values().map(tree_weight).sum::<usize>(),
        Value::Array(items) => VALUE_WEIGHT + items.iter().map(tree_weight).sum::<usize>(),
        _ => VALUE_WEIGHT,
    }
}
