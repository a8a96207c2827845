//! Backups in a repository of restic, through the machine's `restic` program.
//!
//! A [`Backup`] is several snapshots of one file each, with the same tags. Its last one is a marker: without that, it does not count, and
//! is removed later. It may share the [`Part::Base`] of a claim with earlier backups. [`objects`] turns the saved objects into those that a restore creates.

mod catalog;
mod label;
pub mod objects;
mod restic;

pub use catalog::{Backup, Outcome};
pub use label::{Label, Part};
pub use restic::{CREDENTIALS, Error, PASSWORD, Repository, Saved};
