//! Stacks without their directory: a deployment captures its project, and a later one converts that copy, or an upload.
//! No file of the machine is read for that conversion.

mod capture;
mod continuity;
mod deploy;
mod replay;
mod upload;

pub(crate) use self::deploy::deploy_stored;
pub use self::{capture::capture, upload::deploy_upload};
