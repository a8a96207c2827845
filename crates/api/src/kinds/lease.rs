//! Leases.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{MicroTime, ObjectMeta, is_default};

/// A lock that expires. Operators elect their leader with it: the candidates compare and write it, the cluster only stores it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Lease {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The holder and the term.
    pub spec: LeaseSpec,
}

/// The holder and the term of a lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LeaseSpec {
    /// The present holder; empty once the lease is released.
    #[serde(skip_serializing_if = "is_default")]
    pub holder_identity: Option<String>,
    /// How long candidates wait after the last renewal before they take the lease over.
    #[serde(skip_serializing_if = "is_default")]
    pub lease_duration_seconds: Option<i32>,
    /// When the holder acquired the lease.
    #[serde(skip_serializing_if = "is_default")]
    pub acquire_time: Option<MicroTime>,
    /// When the holder last renewed the lease.
    #[serde(skip_serializing_if = "is_default")]
    pub renew_time: Option<MicroTime>,
    /// How often the holder has changed.
    #[serde(skip_serializing_if = "is_default")]
    pub lease_transitions: Option<i32>,
}
