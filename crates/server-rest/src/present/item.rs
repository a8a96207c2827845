//! [`Item`]: an object ready to be serialized.

use serde::Serialize;
use serde_json::Value;
use skep_api::{Object, ObjectMeta};
use skep_state::State;

use super::PARTIAL;
use crate::{
    complete::{Complete, document, has_derived_fields, with_whole_seconds},
    resource::Resource,
};

/// An object as an answer shows it. Built-in kinds in their own version are serialized without an intermediate [`Value`].
#[derive(Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub(super) enum Item<'a> {
    Object(Complete<'a, Object>),
    Value(Value),
    Metadata {
        api_version: &'a str,
        kind: &'static str,
        metadata: Complete<'a, ObjectMeta>,
    },
    Row {
        cells: Vec<Value>,
        object: Option<Box<Item<'a>>>,
    },
}

impl<'a> Item<'a> {
    pub(super) fn whole(state: &State, resource: &Resource, object: &'a Object) -> Self {
        let kind = object.kind();
        if kind.is_custom() {
            return Self::Value(with_whole_seconds(
                state.catalog().document(object, &resource.version),
                object,
            ));
        }
        if resource.alias.is_none() && !has_derived_fields(kind) {
            return Self::Object(Complete::object(object));
        }
        let mut document = document(object);
        if let Some(conversion) = resource.conversion() {
            (conversion.to_client)(&mut document);
        }
        document["apiVersion"] = resource.api_version().into();
        Self::Value(document)
    }

    pub(super) fn metadata(api_version: &'a str, object: &'a Object) -> Self {
        Self::Metadata {
            api_version,
            kind: PARTIAL,
            metadata: Complete::part(object.meta()),
        }
    }

    pub(super) fn write_json(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("objects hold nothing that JSON cannot hold");
    }

    pub(super) fn to_json(&self) -> Vec<u8> {
        let mut json = Vec::with_capacity(2048);
        self.write_json(&mut json);
        json
    }

    pub(super) fn to_value(&self) -> Value {
        serde_json::to_value(self).expect("objects hold nothing that JSON cannot hold")
    }
}
