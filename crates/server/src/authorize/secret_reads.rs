//! Audit events for the Secrets that leave the server without being named in a request: in lists, watches and assignments.

use std::sync::Arc;

use skep_access::{
    Attributes, Caller, User,
    audit::{Origin, Trail},
};
use skep_api::{Kind, Object, ObjectKey, convert::value_from_struct};
use skep_proto::Assignments;

use crate::{authorize::Authorizer, clock::now, stamp::uid};

/// Records each Secret among the results of a `list` or a `watch`.
pub(crate) fn audit_reads<'a>(
    authorizer: &Authorizer,
    caller: &Caller,
    verb: &str,
    objects: impl IntoIterator<Item = &'a Arc<Object>>,
) {
    let Some(audit) = &authorizer.audit else { return };
    for secret in objects.into_iter().filter(|object| object.kind() == Kind::Secret) {
        let read = Attributes::object(verb, Kind::Secret, &secret.key());
        audit.record(caller, &read, Ok(format!("returned by the {verb}")));
    }
}

/// Records each Secret that is sent to a node, as a `get` by that node.
pub(crate) fn audit_delivery(authorizer: &Authorizer, node: &str, message: &Assignments) {
    let Some(audit) = &authorizer.audit else { return };
    let documents = message.upserts.iter().cloned().map(value_from_struct);
    for secret in documents.filter(|document| document["kind"] == Kind::Secret.as_str()) {
        let text = |field: &str| secret["metadata"][field].as_str().unwrap_or_default();
        let read = Attributes::object(
            "get",
            Kind::Secret,
            &ObjectKey::new(text("namespace"), text("name")),
        );
        audit.record(
            &node_caller(node),
            &read,
            Ok("a pod on the node uses it".to_owned()),
        );
    }
}

fn node_caller(node: &str) -> Caller {
    let trail = Trail::new(Origin {
        id: uid(),
        path: "/skep.v1.Node/Session".to_owned(),
        received: now(),
        ..Origin::default()
    });
    // Events of a closed trail are written at once.
    trail.close();
    Caller {
        trail: Some(Arc::new(trail)),
        ..Caller::new(User::new(
            format!("system:node:{node}"),
            ["system:nodes".to_owned()],
        ))
    }
}
