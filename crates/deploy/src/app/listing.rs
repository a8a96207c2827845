//! The entries by which an Application lists its objects.

use skep_api::ApplicationObject;
use skep_client::ResourceId;

/// The list entry of an object.
pub(crate) fn entry(id: &ResourceId) -> ApplicationObject {
    ApplicationObject::new(id.kind, &id.namespace, &id.name)
}
