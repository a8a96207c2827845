//! Backups in a repository of restic, through the machine's `restic` program.
//!
//! A [`Backup`] is several snapshots of one file each, with the same tags. Its last one is a marker: without that, it does not count, and
//! is removed later. It may share the [`Part::Base`] of a [`Source`] with earlier backups.
//! [`inventory`] locates the data of a cluster, and [`objects`] turns the saved objects into those that a restore creates.

mod catalog;
pub mod inventory;
mod label;
pub mod objects;
mod restic;

pub use catalog::{Backup, DROPPED_KEPT_DAYS, Outcome, SeriesWriter, series_age};
pub use label::{Label, NodePath, Part, Source};
pub use restic::{CA, CREDENTIALS, Error, PASSWORD, Repository, SSH_KEYS, Saved};
