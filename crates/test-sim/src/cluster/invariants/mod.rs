//! The invariants of the cluster layer, one file each.

pub(super) mod acknowledged;
pub(super) mod availability;
pub(super) mod binding;
pub(super) mod completions;
pub(super) mod convergence;
pub(super) mod copies;
pub(super) mod evictions;
pub(super) mod forbid;
pub(super) mod volumes;
