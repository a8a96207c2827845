//! Objects in the form that a gRPC client has asked for, and a cache so that each change is serialized once for all watchers.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use prost::Message;
use serde_json::{Value, json};
use skep_api::{Object, Struct, convert};
use skep_proto::Encoding;
use skep_server_rest::protobuf::remove_extensions;
use skep_sys::Locked;

/// The most cached documents: watchers receive a change at about the same time.
const KEPT_MAX: usize = 64;

/// An object as the two fields of an answer, of which one is set.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Document {
    pub object: Option<Struct>,
    pub json: String,
}

/// The most recently used documents.
#[derive(Default)]
pub(crate) struct Documents(Mutex<VecDeque<(Arc<Object>, Encoding, Document)>>);

impl Document {
    /// Without `metadata.managedFields`.
    pub(crate) fn of(object: &Object, encoding: Encoding) -> Self {
        if encoding == Encoding::Unspecified {
            return Self {
                object: Some(convert::to_struct(object)),
                json: String::new(),
            };
        }
        let mut value = skep_server_rest::document(object);
        if let Some(metadata) = value["metadata"].as_object_mut() {
            metadata.remove("managedFields");
        }
        Self::of_value(value, encoding)
    }

    /// With `metadata.managedFields`.
    pub(crate) fn with_managers(object: &Object, encoding: Encoding) -> Self {
        let value = match encoding {
            Encoding::Unspecified => object.to_value(),
            Encoding::Json | Encoding::KubernetesJson => skep_server_rest::document(object),
        };
        Self::of_value(value, encoding)
    }

    /// Only the fields that identify the object.
    pub(crate) fn identity(object: &Object, encoding: Encoding) -> Self {
        let kind = object.kind();
        let metadata = object.meta().clone().identity();
        let value = json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": metadata });
        Self::of_value(value, encoding)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.object.as_ref().map_or(self.json.len(), Message::encoded_len)
    }

    fn of_value(mut value: Value, encoding: Encoding) -> Self {
        match encoding {
            Encoding::Unspecified => {
                return Self {
                    object: convert::struct_from_value(value),
                    json: String::new(),
                };
            }
            Encoding::KubernetesJson => remove_extensions(&mut value),
            Encoding::Json => {}
        }
        Self {
            object: None,
            json: value.to_string(),
        }
    }
}

impl Documents {
    /// As [`Document::of`].
    pub(crate) fn of(&self, object: &Arc<Object>, encoding: Encoding) -> Document {
        let find = |kept: &VecDeque<(Arc<Object>, Encoding, Document)>| {
            let mut kept = kept.iter().rev();
            let found = kept.find(|(other, form, _)| Arc::ptr_eq(other, object) && *form == encoding);
            found.map(|(.., document)| document.clone())
        };
        if let Some(document) = find(&self.0.locked()) {
            return document;
        }
        let document = Document::of(object, encoding);
        let mut kept = self.0.locked();
        if kept.len() >= KEPT_MAX {
            kept.pop_front();
        }
        kept.push_back((object.clone(), encoding, document.clone()));
        document
    }
}

#[cfg(test)]
mod tests {
    use skep_api::ConfigMap;

    use super::*;

    fn object(name: &str) -> Arc<Object> {
        let mut object = ConfigMap::default();
        object.metadata.name = name.to_owned();
        Arc::new(object.into())
    }

    #[test]
    fn each_object_has_its_own_document_however_many_there_are() {
        let documents = Documents::default();
        let objects: Vec<_> = (0..KEPT_MAX * 2)
            .map(|number| object(&number.to_string()))
            .collect();
        for object in objects.iter().chain(&objects) {
            for encoding in [Encoding::Unspecified, Encoding::Json] {
                assert_eq!(documents.of(object, encoding), Document::of(object, encoding));
            }
        }
        assert_eq!(documents.0.lock().unwrap().len(), KEPT_MAX);
    }
}
