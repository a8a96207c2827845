//! Metadata of every object.

use serde::{Deserialize, Serialize};

use crate::{Kind, ObjectKey, StringMap, Time, is_default, merge::managed::ManagedFieldsEntry};

/// Metadata of every object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectMeta {
    /// Name, unique within kind and namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// Prefix from which the server makes a unique name when `name` is empty.
    #[serde(skip_serializing_if = "is_default")]
    pub generate_name: String,
    /// Namespace; empty for cluster-scoped kinds.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// Identifies this object for ever: a new object of the same name has another uid. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub uid: String,
    /// The cluster-wide revision of the object's last change, as a decimal string. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_version: String,
    /// Counts changes of the desired state. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub generation: i64,
    /// CreationTimestamp is a timestamp that the server sets when it creates the object.
    #[serde(skip_serializing_if = "is_default")]
    pub creation_timestamp: Option<Time>,
    /// When the object is to be gone: the time of the deletion request plus the grace period. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub deletion_timestamp: Option<Time>,
    /// Grace period of the deletion, in seconds. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub deletion_grace_period_seconds: Option<i64>,
    /// Key-value pairs that selectors match.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: StringMap,
    /// Key-value pairs for tools and people; selectors ignore them.
    #[serde(skip_serializing_if = "is_default")]
    pub annotations: StringMap,
    /// Owners of this object: it is garbage-collected once all of them are gone.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "uid")))]
    pub owner_references: Vec<OwnerReference>,
    /// The object is removed only after all finalizers have been removed.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-list-type" = "set")))]
    pub finalizers: Vec<String>,
    /// Which client manages which fields, for server-side apply. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub managed_fields: Vec<ManagedFieldsEntry>,
}

impl ObjectMeta {
    /// Namespace and name.
    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }

    /// Reduces the metadata to namespace, name and uid.
    #[must_use]
    pub fn identity(self) -> Self {
        Self {
            name: self.name,
            namespace: self.namespace,
            uid: self.uid,
            ..Self::default()
        }
    }

    /// The owner reference of the controller that manages this object, if any.
    pub fn controller(&self) -> Option<&OwnerReference> {
        self.owner_references.iter().find(|owner| owner.is_controller())
    }

    /// True if the two differ at most in their revision. The generation shows whether the desired state differs.
    pub fn is_same_but_for_revision(&self, other: &Self) -> bool {
        [&self.name, &self.uid] == [&other.name, &other.uid] && self.is_like(other)
    }

    /// True if the two differ at most in name, uid and revision.
    pub fn is_like(&self, other: &Self) -> bool {
        let Self {
            name: _,
            generate_name,
            namespace,
            labels,
            annotations,
            uid: _,
            resource_version: _,
            generation,
            creation_timestamp,
            deletion_timestamp,
            deletion_grace_period_seconds,
            owner_references,
            finalizers,
            managed_fields,
        } = self;
        *generation == other.generation
            && *deletion_timestamp == other.deletion_timestamp
            && *deletion_grace_period_seconds == other.deletion_grace_period_seconds
            && *creation_timestamp == other.creation_timestamp
            && *labels == other.labels
            && *annotations == other.annotations
            && *finalizers == other.finalizers
            && *managed_fields == other.managed_fields
            && *owner_references == other.owner_references
            && [generate_name, namespace] == [&other.generate_name, &other.namespace]
    }

    /// The revision as a number; 0 for an object that is not stored yet.
    pub fn revision(&self) -> u64 {
        self.resource_version.parse().unwrap_or(0)
    }

    /// True once deletion has been requested.
    pub fn is_deleting(&self) -> bool {
        self.deletion_timestamp.is_some()
    }
}

/// Names an owner of the object: in the same namespace, or cluster-scoped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct OwnerReference {
    /// API version of the owner.
    pub api_version: String,
    /// Kind of the owner.
    pub kind: String,
    /// Name of the owner.
    pub name: String,
    /// Uid of the owner.
    pub uid: String,
    /// True for the controller that manages the object; at most one owner.
    #[serde(skip_serializing_if = "is_default")]
    pub controller: Option<bool>,
    /// True if foreground deletion of the owner waits for this object.
    #[serde(skip_serializing_if = "is_default")]
    pub block_owner_deletion: Option<bool>,
}

impl OwnerReference {
    /// True for the owner that manages the object.
    pub fn is_controller(&self) -> bool {
        self.controller == Some(true)
    }

    /// True if foreground deletion of the owner waits for the object.
    pub fn blocks_deletion(&self) -> bool {
        self.block_owner_deletion == Some(true)
    }

    /// An owner reference that makes `owner` the controller.
    pub fn controller_of(kind: Kind, owner: &ObjectMeta) -> Self {
        Self {
            api_version: kind.api_version().to_owned(),
            kind: kind.as_str().to_owned(),
            name: owner.name.clone(),
            uid: owner.uid.clone(),
            controller: Some(true),
            block_owner_deletion: Some(true),
        }
    }
}
