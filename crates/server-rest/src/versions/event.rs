//! `events.k8s.io/v1`: the core group's events under other field names.

use serde_json::Value;
use skep_api::{FieldSelector, Kind, MicroTime, Time};
use skep_proto::request::Conversion;

use super::Alias;

pub(super) const V1: Alias = Alias {
    kind: Kind::Event,
    group: "events.k8s.io",
    version: "v1",
    conversion: Some(Conversion {
        to_client,
        from_client,
    }),
};

/// Names in the core group and in `events.k8s.io`.
const NAMES: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("reportingComponent", "reportingController"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
];

fn to_client(document: &mut Value) {
    // Generated clients require `eventTime`.
    let times = [
        &document["firstTimestamp"],
        &document["metadata"]["creationTimestamp"],
    ];
    let first = times
        .into_iter()
        .find_map(|time| time.as_str()?.parse::<Time>().ok());
    if let Some(first) = first.filter(|_| document["eventTime"].is_null()) {
        document["eventTime"] = serde_json::json!(MicroTime(first));
    }
    // Only the core group has empty texts.
    if let Some(fields) = document.as_object_mut() {
        fields.retain(|_, value| *value != "");
    }
    rename(document, "events.k8s.io/v1", NAMES);
}

fn from_client(document: &mut Value) {
    rename(document, "v1", NAMES.map(|(core, own)| (own, core)));
}

fn rename(document: &mut Value, api_version: &str, names: [(&str, &str); NAMES.len()]) {
    let Some(fields) = document.as_object_mut() else {
        return;
    };
    fields.insert("apiVersion".to_owned(), api_version.into());
    for (from, to) in names {
        if let Some(value) = fields.remove(from) {
            fields.insert(to.to_owned(), value);
        }
    }
}

/// Translates a field selector to the names of the core group.
pub(crate) fn field_selector(selector: &str) -> String {
    let translate = |term: &str| {
        let renamed = NAMES
            .iter()
            .find_map(|(core, own)| Some(format!("{core}{}", term.trim_start().strip_prefix(own)?)));
        renamed.unwrap_or_else(|| term.to_owned())
    };
    FieldSelector::parts(selector)
        .map(translate)
        .collect::<Vec<_>>()
        .join(",")
}
