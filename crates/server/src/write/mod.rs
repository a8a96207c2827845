//! Write requests, over any protocol: from a document to a change in the log.
//!
//! Each of the `verbs` repeats an `attempt` until it wins the race for the object. An attempt turns the `edit` into a document, decodes
//! it in the client's `view`, records field managers, runs the `steps` of admission, and hands the change to `commit`.
//!
//! The functions here expect the request's verb to be authorized already; plans authorize each of their documents.

mod admission;
mod allocate;
mod application_record;
mod attempt;
mod bind;
mod carry_over;
mod commit;
mod converted;
mod cuts;
mod delete;
mod edit;
mod editor;
mod embedded_metadata;
mod evict;
mod expressions;
mod fingerprint;
mod formerly_dropped;
mod marks;
mod normalize;
mod object_ref;
mod options;
mod plan;
mod pod;
pub(crate) mod privileges;
mod rebalance;
mod record_review;
mod request_id;
mod reserved;
mod resize;
mod restored;
mod scale;
mod steps;
mod strategy;
mod verbs;
mod view;

use std::sync::Arc;

use crate::{
    authorize::Authorizer, images::Images, membership::Membership, replica::Replica, streams::Streams,
};
pub(crate) use admission::NAMESPACE_LABEL;
pub(crate) use bind::bind;
pub(crate) use delete::{delete, delete_collection};
pub(crate) use edit::Edit;
pub(crate) use editor::Editor;
pub(crate) use evict::evict;
pub(crate) use options::{options, three_way_options};
pub(crate) use plan::{apply_plan, plan};
pub(crate) use rebalance::plan_rebalance;
pub(crate) use record_review::{RECORD_REVIEW, review_records};
pub(crate) use reserved::SYSTEM_NAMESPACES;
pub(crate) use verbs::{admit_pod, create, patch, target_of, update};

/// The most attempts of a write that conflicts with others.
const ATTEMPTS: u32 = 6;

/// Admits and commits the writes of clients, calling webhooks and registries where admission needs them.
pub(crate) struct Writer {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub streams: Arc<Streams>,
    pub images: Arc<Images>,
}
