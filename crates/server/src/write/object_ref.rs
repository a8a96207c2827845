//! The form in which a plan refers to an object.

use skep_api::{Kind, ObjectKey};
use skep_proto::ObjectRef;

pub(super) fn reference(kind: Kind, key: &ObjectKey) -> ObjectRef {
    ObjectRef {
        kind: kind.alias(),
        namespace: key.namespace.clone(),
        name: key.name.clone(),
    }
}
