//! Converts the write options of gRPC requests.

use skep_api::{admit::Validation, merge::last_applied};
use skep_proto::request::WriteOptions;

pub(crate) fn options(stated: Option<skep_proto::WriteOptions>) -> WriteOptions {
    let stated = stated.unwrap_or_default();
    WriteOptions {
        validation: match stated.validation() {
            skep_proto::Validation::Unspecified | skep_proto::Validation::Strict => Validation::Strict,
            skep_proto::Validation::Warn => Validation::Warn,
            skep_proto::Validation::Ignore => Validation::Ignore,
        },
        dry_run: stated.dry_run,
        request_id: stated.request_id,
        field_manager: stated.field_manager,
    }
}

/// `skep apply` gets a manager apart from `skep label` and the like, whose fields a server-side apply must not inherit.
pub(crate) fn three_way_options(stated: Option<skep_proto::WriteOptions>) -> WriteOptions {
    let mut options = options(stated);
    if last_applied::MANAGERS.contains(&options.field_manager.as_str()) {
        options.field_manager.push_str(last_applied::MANAGER_SUFFIX);
    }
    options
}
