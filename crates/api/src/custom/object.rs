//! [`CustomObject`]: an object whose fields are known only at run time.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use skep_jsonpath as jsonpath;

use crate::{Kind, Object, ObjectMeta, errors::Errors, kind::stored, path::Path};

/// An object of a kind that a CustomResourceDefinition adds, or of a built-in kind that is only stored.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CustomObject {
    /// A kind without a Rust type.
    #[serde(skip)]
    pub kind: Kind,
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// All fields but `apiVersion`, `kind` and `metadata`.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

/// An object of a custom kind.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct CustomResource {
    /// Name, labels and the like.
    #[serde(default)]
    metadata: ObjectMeta,
    #[serde(flatten)]
    fields: Map<String, Value>,
}

impl CustomObject {
    /// The field at a path such as `spec.replicas` or `.spec.replicas`.
    pub fn field(&self, path: &str) -> Option<&Value> {
        let mut names = path.trim_start_matches('.').split('.');
        let first = self.fields.get(names.next()?)?;
        names.try_fold(first, |value, name| value.get(name))
    }

    /// A field as field selectors compare it; empty if it is not set.
    pub fn text(&self, path: &str) -> String {
        let value = self.field(path).filter(|value| !value.is_null());
        value.map_or_default(jsonpath::show)
    }

    /// The schema of the fields that all custom kinds share.
    #[cfg(test)]
    pub(crate) fn json_schema() -> schemars::Schema {
        schemars::schema_for!(CustomResource)
    }

    pub(crate) fn from_body<'de, D: Deserializer<'de>>(kind: Kind, body: D) -> Result<Self, D::Error> {
        let CustomResource { metadata, fields } = CustomResource::deserialize(body)?;
        Ok(Self {
            kind,
            metadata,
            fields,
        })
    }

    /// The object in the one form that its kind's schema gives it. Admission does that for custom kinds.
    pub(crate) fn normalized(mut self) -> Self {
        if let Some(schema) = stored::Schema::of(self.kind) {
            schema.normalize(&mut self.fields);
        }
        self
    }

    /// Admission checks the fields of custom kinds against their definition.
    pub(crate) fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        if let Some(schema) = stored::Schema::of(self.kind) {
            schema.validate(&self.fields, root, errors);
        }
    }

    pub(crate) fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        if let Some(schema) = stored::Schema::of(self.kind) {
            schema.validate_update(&old.fields, &self.fields, root, errors);
        }
    }

    pub(crate) fn copy_status(&mut self, from: &Self) -> bool {
        if self.kind != from.kind || !self.kind.has_status() {
            return false;
        }
        match from.fields.get("status") {
            Some(status) => self.fields.insert("status".to_owned(), status.clone()),
            None => self.fields.remove("status"),
        };
        true
    }

    pub(crate) fn only_status(mut self) -> Self {
        self.fields.retain(|name, _| name == "status");
        self.metadata = self.metadata.identity();
        self
    }
}

impl From<CustomObject> for Object {
    fn from(object: CustomObject) -> Self {
        Self::Custom(Box::new(object))
    }
}
