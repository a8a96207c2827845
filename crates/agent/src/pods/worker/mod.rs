//! One task for each pod: it gathers observations, calls [`crate::pods::lifecycle::step`] and executes the actions.

mod address;
mod build;
mod connect;
mod connector;
mod devices;
mod engine_error;
mod examine;
mod execute;
mod features;
mod image;
mod image_policy;
mod image_volumes;
mod in_use;
mod inbox;
mod job;
mod limits;
mod logs;
mod mounts;
mod name_files;
mod outcome;
mod report;
mod selinux;
mod shim;
mod start;
mod stop;
mod storage;
mod suspender;
mod task;
mod tokens;
mod updates;
mod user_namespace;

pub(crate) use connector::Connector;
pub(crate) use inbox::Inbox;
pub(crate) use job::Executor;
pub(crate) use suspender::Suspender;
pub(crate) use task::{Worker, WorkerHandles};
