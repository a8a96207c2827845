//! A volume as a base archive and the changes since, so that its pods are paused only while the changes are read.
//!
//! The base is read while the pods run, and its [`Listing`] names the files that it has whole. The changes are the [`Unchanged`] paths and
//! an archive of all others. In doubt, a file counts as changed. The node keeps nothing between the two.

mod apply;
mod listing;
#[cfg(test)]
mod tests;
mod unchanged;
mod walk;

pub use self::listing::Listing;
pub(super) use self::{apply::apply, unchanged::Unchanged};
