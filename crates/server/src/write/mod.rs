//! Write requests: from a document to a change in the log.

mod admission;
mod allocate;
mod apply;
mod commit;
mod create;
mod cuts;
mod delete;
mod evict;
mod fingerprint;
mod json_patch;
mod patch;
mod plan;
mod pod;
mod rebalance;
mod reserved;
mod update;

use skep_api::{
    Object, convert,
    proto::{WriteResponse, WriteResult},
};

pub(crate) use admission::NAMESPACE_LABEL;
pub(crate) use apply::apply;
pub(crate) use create::create;
pub(crate) use delete::delete;
pub(crate) use evict::evict;
pub(crate) use patch::patch;
pub(crate) use plan::{apply_plan, plan};
pub(crate) use rebalance::plan_rebalance;
pub(crate) use reserved::SYSTEM_NAMESPACES;
pub(crate) use update::update;

/// The most attempts of a write that conflicts with others.
const ATTEMPTS: u32 = 6;

fn response(object: &Object, result: WriteResult, warnings: Vec<String>) -> WriteResponse {
    WriteResponse {
        object: Some(convert::to_struct(object)),
        result: result.into(),
        warnings,
    }
}
