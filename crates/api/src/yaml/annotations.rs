//! Keeps the spelling of annotations that look like numbers or booleans: `1.10` is another version than `1.1`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::Document;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Annotated {
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    annotations: Option<BTreeMap<String, Option<String>>>,
}

/// Makes text of these annotations in the `documents` of `text`, which is parsed again if there are any.
pub(super) fn as_written(text: &str, documents: &mut [Document]) {
    let count = documents.len();
    let mut written = None::<Vec<Annotated>>;
    for (index, Document(document)) in documents.iter_mut().enumerate() {
        let annotations = document
            .pointer_mut("/metadata/annotations")
            .and_then(Value::as_object_mut);
        for (name, value) in annotations
            .into_iter()
            .flatten()
            .filter(|(_, value)| value.is_number() || value.is_boolean())
        {
            let all = written.get_or_insert_with(|| serde_saphyr::from_multiple(text).unwrap_or_default());
            let own = all.get(index).filter(|_| all.len() == count);
            let spelling = own.and_then(|own| own.metadata.annotations.as_ref()?.get(name)?.clone());
            *value = spelling.unwrap_or_else(|| value.to_string()).into();
        }
    }
}
