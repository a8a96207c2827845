//! Kubernetes-shaped resource types, with their defaults and validation.
//!
//! An object is one document (`apiVersion`, `kind`, `metadata`, `spec`, `status`) everywhere: in YAML, over gRPC as
//! `google.protobuf.Struct`, and on the log. [`Object`] is one of any kind; [`Resource`] is what the built-in kinds share.

pub mod admit;
mod application_tree;
mod author;
pub mod autoscaler_v1;
pub mod autoscaling;
mod cidr;
pub mod compact_map;
pub mod convert;
mod counterpart;
pub mod csi;
pub mod custom;
pub mod default;
pub mod duration;
mod errors;
pub mod explain;
mod field_error;
mod field_selector;
pub mod format;
pub mod hash;
pub mod health;
pub mod host_paths;
pub mod image;
mod implied;
mod index_set;
mod int_or_string;
mod ipv6;
mod json;
mod key;
mod kind;
pub mod kinds;
pub mod kubernetes;
pub mod labels;
pub mod marks;
pub mod merge;
mod meta;
pub mod mtls;
pub mod names;
pub mod node_label;
pub mod node_limits;
mod object;
mod open_enum;
mod parts;
mod path;
mod public_key;
mod quantity;
pub mod rollout;
mod rules;
mod schedule;
pub mod schema;
pub mod secret_operators;
mod selector;
mod send_sync;
mod shared;
pub mod stack;
pub mod steady_clock;
mod suggest;
mod time;
pub mod tunnels;
pub mod validate;
mod value;
mod version_range;
pub mod well_known;
mod wire;
mod workload;
pub mod yaml;

pub use author::Author;
pub use cidr::{Cidr, ParseCidrError};
pub use compact_map::{CompactMap, StringMap};
pub use counterpart::Counterpart;
pub use custom::CustomObject;
pub use field_error::{FieldError, Reason};
pub use field_selector::{FieldSelector, ParseFieldSelectorError};
pub use index_set::{IndexSet, ParseIndexSetError};
pub use int_or_string::IntOrString;
pub use ipv6::{Ipv6Prefix, ParseIpv6PrefixError, PrimaryFamily};
pub use json::{FromValue, USUAL_JSON_BYTES};
pub use key::ObjectKey;
pub use kind::{CustomKind, Description as KindDescription};
pub use kinds::*;
pub use meta::{ObjectMeta, OwnerReference};
pub use object::{DecodeError, Resource};
pub use parts::Parts;
pub use public_key::{ParsePublicKeyError, PublicKey};
pub use quantity::{ParseQuantityError, Quantity};
pub use schedule::{ParseScheduleError, Schedule};
pub use selector::{LabelSelector, LabelSelectorOperator, LabelSelectorRequirement};
pub use shared::Shared;
pub use suggest::closest;
pub use time::{MicroTime, Time};
pub use version_range::VersionRange;
pub use wire::{Struct, StructError};

/// Stands for a text that a support bundle, or the copy of a site, leaves out.
pub const MASKED: &str = "[removed]";

/// True if the field has its default value, and is therefore not serialized.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
