//! [`Editor`]: the author and the options of a write.

use std::sync::Arc;

use skep_access::Caller;
use skep_api::{admit::Validation, merge::managed};
use skep_proto::request::WriteOptions;

use super::{
    Writer,
    commit::Commit,
    request_id::{Request, RequestId},
};
use crate::failure::Failure;

/// A client with the options of its request.
pub(crate) struct Editor<'a> {
    pub writer: &'a Arc<Writer>,
    pub caller: &'a Caller,
    /// Without the request's id: see [`Self::commit_of`].
    pub(super) commit: Commit,
    request_id: String,
    pub validation: Validation,
}

impl<'a> Editor<'a> {
    pub(crate) fn new(
        writer: &'a Arc<Writer>,
        caller: &'a Caller,
        options: WriteOptions,
    ) -> Result<Self, Failure> {
        let manager = options.field_manager;
        if manager.len() > managed::NAME_BYTES_MAX || manager.contains(char::is_control) {
            let message = format!(
                "fieldManager: must be at most {} bytes of printable text",
                managed::NAME_BYTES_MAX
            );
            return Err(Failure::BadRequest(message));
        }
        Ok(Self {
            writer,
            caller,
            commit: Commit::new(caller, manager, options.dry_run),
            request_id: options.request_id,
            validation: options.validation,
        })
    }

    /// The commit of a request that may be a retry.
    pub(super) fn commit_of(&self, request: impl FnOnce() -> Request) -> Result<Commit, Failure> {
        Ok(self
            .commit
            .with_id(RequestId::new(self.caller, &self.request_id, request)?))
    }
}
