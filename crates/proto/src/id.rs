//! [`ResourceId`]: the kind, namespace and name of an object.

use std::fmt;

use serde_json::Value;
use skep_api::Kind;

use crate::{Header, ObjectRef};

/// Identifies an object; displayed as `deployment.apps/web`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ResourceId {
    /// Built-in or custom.
    pub kind: Kind,
    /// Empty for cluster-scoped kinds.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl ResourceId {
    /// The object with this kind and name, in this namespace if the kind is namespaced.
    pub fn new(kind: Kind, namespace: &str, name: impl Into<String>) -> Self {
        let namespace = if kind.namespaced() {
            namespace.to_owned()
        } else {
            String::new()
        };
        Self {
            kind,
            namespace,
            name: name.into(),
        }
    }

    /// Converts to the reference used in requests.
    pub fn to_ref(&self) -> ObjectRef {
        ObjectRef {
            kind: self.kind.alias(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        }
    }

    /// The object that a document describes; `None` if its kind is unknown.
    pub fn of_document(document: &Value) -> Option<Self> {
        let header = Header::of(document);
        let name = document["kind"].as_str()?;
        let custom = Kind::provisional(header.api_version(), name, !header.namespace().is_empty());
        let kind = custom.or_else(|| Kind::from_name(name))?;
        Some(Self::new(kind, header.namespace(), header.name()))
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", qualified_singular(self.kind), self.name)
    }
}

/// `deployment.apps`, or the singular alone in the core group.
pub fn qualified_singular(kind: Kind) -> String {
    match kind.group() {
        "" => kind.singular().to_owned(),
        group => format!("{}.{group}", kind.singular()),
    }
}
