//! Unified diffs between two releases.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use similar::TextDiff;
use skep_api::yaml;
use skep_deploy::app::Text;
use skep_deploy_render::object_name;

use crate::commands::diff::mask;

pub(super) fn of_texts(before: &[Text], after: &[Text]) -> String {
    let names = BTreeSet::from_iter(before.iter().chain(after).map(|text| &text.name));
    names
        .into_iter()
        .map(|name| unified(name, text_of(before, name), text_of(after, name)))
        .collect()
}

/// The values of Secrets are masked.
pub(super) fn of_objects(before: &[Value], after: &[Value]) -> String {
    let mut pairs: BTreeMap<String, [Value; 2]> = BTreeMap::new();
    for (side, objects) in [before, after].into_iter().enumerate() {
        for object in objects {
            let namespace = object["metadata"]["namespace"]
                .as_str()
                .map(|namespace| format!(" in {namespace}"));
            let name = format!("{}{}", object_name(object), namespace.unwrap_or_default());
            pairs.entry(name).or_default()[side] = object.clone();
        }
    }
    let text = |object: &Value| {
        if object.is_null() {
            String::new()
        } else {
            yaml::to_string(object)
        }
    };
    let mut all = String::new();
    for (name, [mut old, mut new]) in pairs {
        if old["kind"] == "Secret" || new["kind"] == "Secret" {
            mask(&mut old, &mut new);
        }
        all += &unified(&name, &text(&old), &text(&new));
    }
    all
}

fn text_of<'a>(texts: &'a [Text], name: &str) -> &'a str {
    texts
        .iter()
        .find(|text| text.name == name)
        .map_or("", |found| &found.text)
}

/// A browser's editor has only line feeds, which is no change to show.
fn unified(name: &str, before: &str, after: &str) -> String {
    let before = before.replace("\r\n", "\n");
    let after = after.replace("\r\n", "\n");
    let diff = TextDiff::from_lines(&before, &after);
    let hunks = diff.unified_diff().missing_newline_hint(false).to_string();
    if hunks.is_empty() {
        hunks
    } else {
        format!("=== {name}\n{hunks}\n")
    }
}
