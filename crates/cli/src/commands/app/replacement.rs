//! Replaces the source of an application for `skep app add`.

use serde_json::Value;
use skep_client::{Context, documents::Document, live};
use skep_deploy::apply::{apply_strictly, with_word};

/// The fields of a live source that the new one lacks. One reference of Git replaces another.
pub(super) fn lost_fields(live: &Value, new: &Value) -> Vec<String> {
    let missing = |live: &Value, new: &Value| {
        let stated = live.as_object().into_iter().flat_map(|fields| fields.keys());
        Vec::from_iter(
            stated
                .filter(|field| new.is_object() && new[*field].is_null())
                .cloned(),
        )
    };
    let mut lost = missing(live, new);
    if new["git"].as_object().is_some_and(|git| git.len() == 1) {
        lost.extend(missing(&live["git"], &new["git"]));
    }
    for part in ["chart", "helm", "substitute"] {
        lost.extend(
            missing(&live[part], &new[part])
                .iter()
                .map(|field| format!("{part}.{field}")),
        );
    }
    lost
}

/// Sets the fields that only `live` has to `null`. An apply alone keeps those that were patched in.
pub(super) fn clear_unstated(live: &Value, new: &mut Value) {
    if let (Value::Object(live), Value::Object(new)) = (live, new) {
        for (name, field) in live {
            clear_unstated(field, new.entry(name).or_insert(Value::Null));
        }
    }
}

/// Applies a document, and returns the word for the result. Its `cleared` copy goes first, as a merge patch: in an apply, `null` would
/// only empty a variable.
pub(super) async fn write(
    ctx: &Context,
    document: &Document,
    cleared: &Document,
) -> anyhow::Result<&'static str> {
    let is_patched = cleared != document && live::merge(ctx, &cleared.id, "", cleared.value.clone()).await?;
    let (_, word) = with_word(apply_strictly(ctx, document, false).await?);
    Ok(if is_patched { "configured" } else { word })
}
