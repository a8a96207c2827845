//! Sources of volumes without a Rust type: inline CSI volumes, and those for which skep has no driver. They are checked and stored by the schemas in `stored/volume_sources.json`.

use std::sync::OnceLock;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{errors::Errors, kind::stored::Schema, path::Path};

/// The foreign source of a pod's volume, if it has one.
pub type ForeignSource = Foreign<false>;

/// The foreign source of a persistent volume, if it has one.
pub type ForeignPersistentSource = Foreign<true>;

/// Sources by their field names; a valid volume has at most one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Foreign<const PERSISTENT: bool>(Map<String, Value>);

impl<const PERSISTENT: bool> Foreign<PERSISTENT> {
    const OWNER: &str = if PERSISTENT {
        "PersistentVolumeSpec"
    } else {
        "Volume"
    };

    /// The field name of the source, such as `iscsi`.
    pub fn name(&self) -> Option<&str> {
        self.names().next()
    }

    /// As [`Self::name`], if no node can mount the source.
    pub fn unsupported(&self) -> Option<&str> {
        self.names().find(|name| *name != "csi")
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(crate) fn apply_defaults(&mut self) {
        if !self.0.is_empty() {
            Self::schema().normalize(&mut self.0);
        }
    }

    pub(crate) fn validate(&self, path: &Path<'_>, errors: &mut Errors) {
        if !self.0.is_empty() {
            Self::schema().validate(&self.0, path, errors);
        }
    }

    fn schema() -> Schema {
        static PARSED: OnceLock<Value> = OnceLock::new();
        Schema::part(PARSED.get_or_init(schemas), Self::OWNER)
    }
}

fn schemas() -> Value {
    serde_json::from_str(include_str!("stored/volume_sources.json")).expect("the schema is JSON")
}

#[cfg(test)]
impl<const PERSISTENT: bool> schemars::JsonSchema for Foreign<PERSISTENT> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        format!("Foreign{}", Self::OWNER).into()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        let mut all = schemas();
        if let Value::Object(types) = all["$defs"].take() {
            generator.definitions_mut().extend(types);
        }
        all[Self::OWNER]
            .take()
            .try_into()
            .expect("the schema is a mapping")
    }
}
