//! Write requests and their results, independent of the protocol: gRPC and REST both translate to these.

use std::sync::Arc;

use serde_json::Value;
use skep_api::{Kind, Object, ObjectKey, admit::Validation};

pub use crate::{Propagation, WriteResult};

/// Creates an object.
#[derive(Clone, Debug)]
pub struct Create {
    /// The object, with its namespace.
    pub document: Value,
    /// Dry run, validation and field manager.
    pub options: WriteOptions,
}

/// Replaces an object or one of its subresources. A stated resourceVersion must be the current one.
#[derive(Clone, Debug)]
pub struct Update {
    /// The object to replace; the document must name the same object.
    pub target: Target,
    /// The object in the target's version, or a `Scale`.
    pub document: Value,
    /// Dry run, validation and field manager.
    pub options: WriteOptions,
}

/// Patches an object or one of its subresources.
#[derive(Clone, Debug)]
pub struct Patch {
    /// The object to patch.
    pub target: Target,
    /// How `patch` is read.
    pub r#type: PatchType,
    /// In the target's version.
    pub patch: Value,
    /// Dry run, validation and field manager.
    pub options: WriteOptions,
}

/// The format of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchType {
    /// Strategic merge patch; not for custom kinds.
    Strategic,
    /// RFC 7386.
    Merge,
    /// RFC 6902.
    Json,
    /// Server-side apply. Creates a missing object, and needs a field manager.
    Apply {
        /// Takes conflicting fields from their managers.
        force: bool,
    },
}

/// Deletes an object.
#[derive(Clone, Debug)]
pub struct Delete {
    /// The object's kind.
    pub kind: Kind,
    /// The object's namespace and name.
    pub key: ObjectKey,
    /// Grace period, propagation and preconditions.
    pub options: DeleteOptions,
}

/// Deletes the selected objects of a kind.
#[derive(Clone, Debug)]
pub struct DeleteCollection {
    /// The objects' kind.
    pub kind: Kind,
    /// Required for a namespaced kind.
    pub namespace: String,
    /// Empty selects all.
    pub label_selector: String,
    /// Empty selects all.
    pub field_selector: String,
    /// For each of the objects.
    pub options: DeleteOptions,
}

/// Deletes a pod within its disruption budgets.
#[derive(Clone, Debug)]
pub struct Evict {
    /// The pod's namespace and name.
    pub pod: ObjectKey,
    /// Starts a replacement first.
    pub start_first: bool,
    /// Grace period and preconditions.
    pub options: DeleteOptions,
}

/// Binds a pod to a node.
#[derive(Clone, Debug)]
pub struct Bind {
    /// The pod's namespace and name.
    pub pod: ObjectKey,
    /// A `Binding`, whose `target.name` is the node.
    pub document: Value,
    /// Dry run and field manager.
    pub options: WriteOptions,
}

/// The object that an update or patch is for, and the form in which the client sees it.
#[derive(Clone, Debug)]
pub struct Target {
    /// The object's kind.
    pub kind: Kind,
    /// The object's namespace and name.
    pub key: ObjectKey,
    /// `None` for the object itself.
    pub subresource: Option<Subresource>,
    /// The `apiVersion` of the client's documents; empty for the kind's own.
    pub api_version: String,
    /// For a version that differs from the kind's own in more than its name.
    pub conversion: Option<Conversion>,
}

/// Converts documents between a kind's own version and another one.
#[derive(Clone, Copy, Debug)]
pub struct Conversion {
    /// To the client's version.
    pub to_client: fn(&mut Value),
    /// To the kind's own version.
    pub from_client: fn(&mut Value),
}

/// A part of an object that is updated by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subresource {
    /// The field `status`.
    Status,
    /// The number of replicas, as a `Scale`.
    Scale,
    /// A pod's `spec.ephemeralContainers`.
    EphemeralContainers,
    /// The resources of a pod's containers.
    Resize,
    /// A namespace's `spec.finalizers`.
    Finalize,
    /// The conditions of a CertificateSigningRequest.
    Approval,
}

/// Options of create, update and patch.
#[derive(Clone, Debug, Default)]
pub struct WriteOptions {
    /// How unknown fields are treated.
    pub validation: Validation,
    /// Does everything except the write.
    pub dry_run: bool,
    /// Makes retries idempotent; may be empty.
    pub request_id: String,
    /// The name under which written fields are recorded in `managedFields`.
    pub field_manager: String,
}

/// Options of deletions and evictions.
#[derive(Clone, Debug, Default)]
pub struct DeleteOptions {
    /// The object's own if `None`.
    pub grace_seconds: Option<i64>,
    /// The propagation of the deletion to the dependents.
    pub propagation: Propagation,
    /// A precondition, unless empty.
    pub uid: String,
    /// A precondition, unless empty.
    pub resource_version: String,
    /// Does everything except the write.
    pub dry_run: bool,
    /// Makes retries idempotent; may be empty.
    pub request_id: String,
}

/// The result of create, update, patch and bind.
#[derive(Clone, Debug)]
pub struct Written {
    /// The whole object, also after a write of a subresource.
    pub object: Arc<Object>,
    /// Created, configured or unchanged.
    pub result: WriteResult,
    /// For the author.
    pub warnings: Vec<String>,
}

/// The result of a deletion or eviction.
#[derive(Clone, Debug)]
pub struct Deleted {
    /// The object's last version.
    pub object: Arc<Object>,
    /// False while its grace period or finalizers keep it.
    pub gone: bool,
    /// From admission webhooks.
    pub warnings: Vec<String>,
}

impl Target {
    /// The object itself, in its kind's own version.
    pub fn new(kind: Kind, key: ObjectKey) -> Self {
        Self {
            kind,
            key,
            subresource: None,
            api_version: String::new(),
            conversion: None,
        }
    }
}

impl Subresource {
    /// The name in URLs, RBAC rules and `managedFields`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Status => "status",
            Self::Scale => "scale",
            Self::EphemeralContainers => "ephemeralcontainers",
            Self::Resize => "resize",
            Self::Finalize => "finalize",
            Self::Approval => "approval",
        }
    }

    /// The inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        [
            Self::Status,
            Self::Scale,
            Self::EphemeralContainers,
            Self::Resize,
            Self::Finalize,
            Self::Approval,
        ]
        .into_iter()
        .find(|one| one.as_str() == name)
    }
}
