//! Custom resources: the kinds that CustomResourceDefinitions add, their objects, and their OpenAPI schemas.
//!
//! Objects are stored without a version, and conversion changes only `apiVersion`, then prunes and defaults, unless the
//! definition has a conversion webhook.

mod bundled;
mod catalog;
mod check;
mod definition;
mod formats;
mod object;
mod packed_schema;
mod prune;
mod schema;

pub use bundled::{CLUSTER_POLICIES_SINCE, GATEWAYS_SINCE, METALLB_SINCE, MULTUS_SINCE};
pub use catalog::{Catalog, DEFINITIONS_MAX};
pub(crate) use check::{check, pattern};
pub use definition::{Definition, version_priority};
pub use object::CustomObject;
pub use packed_schema::PackedSchema;
pub use prune::prune_embedded_metadata;
pub(crate) use prune::{fill_defaults, prune};
pub(crate) use schema::Schema;
