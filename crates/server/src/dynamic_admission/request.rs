//! A request, as the rules of webhooks and admission policies match it.

use skep_access::{User, audit::Trail};
use skep_api::{Kind, ObjectKey, OperationType};

/// A request, as the rules of webhooks see it.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub operation: OperationType,
    pub kind: Kind,
    pub key: &'a ObjectKey,
    /// Without the group.
    pub version: &'a str,
    pub subresource: &'a str,
    pub user: &'a User,
    pub dry_run: bool,
    /// The request's entry in the audit log.
    pub trail: Option<&'a Trail>,
}

impl<'a> Request<'a> {
    /// A request for the object itself, in its kind's own version.
    pub(crate) fn new(operation: OperationType, kind: Kind, key: &'a ObjectKey, user: &'a User) -> Self {
        Self {
            operation,
            kind,
            key,
            version: kind.version(),
            subresource: "",
            user,
            dry_run: false,
            trail: None,
        }
    }
}
