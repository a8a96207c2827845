//! Validates upgrades.

use super::meta;
use crate::{Upgrade, errors::Errors, image::Reference, path::Path};

const POOLS_MAX: usize = 100;
const PARALLEL_MAX: i64 = 1000;
const TIMEOUT_SECONDS_MAX: i64 = 24 * 60 * 60;

pub(crate) fn check(upgrade: &Upgrade, root: &Path<'_>, errors: &mut Errors) {
    if upgrade.metadata.name != Upgrade::NAME {
        let message = format!("must be `{}`: a cluster has one upgrade at a time", Upgrade::NAME);
        errors.invalid(&root.field("metadata").field("name"), message);
    }
    let spec = &upgrade.spec;
    let path = root.field("spec");
    if !spec.image.contains('@') || spec.image.parse::<Reference>().is_err() {
        errors.invalid(
            &path.field("image"),
            "must name the programs by digest: NAME@sha256:DIGEST",
        );
    }
    if spec.pools.len() > POOLS_MAX {
        errors.invalid(
            &path.field("pools"),
            format!("may name at most {POOLS_MAX} pools"),
        );
    }
    meta::between(
        spec.max_parallel,
        1,
        PARALLEL_MAX,
        &path.field("maxParallel"),
        errors,
    );
    meta::non_negative(spec.min_ready_seconds, &path.field("minReadySeconds"), errors);
    let timeout = path.field("readyTimeoutSeconds");
    meta::between(
        spec.ready_timeout_seconds,
        1,
        TIMEOUT_SECONDS_MAX,
        &timeout,
        errors,
    );
    if spec.ready_timeout_seconds <= spec.min_ready_seconds {
        errors.invalid(
            &timeout,
            format!("must be above minReadySeconds ({})", spec.min_ready_seconds),
        );
    }
}

pub(crate) fn update(old: &Upgrade, new: &Upgrade, root: &Path<'_>, errors: &mut Errors) {
    if old.spec.image != new.spec.image {
        let message = "may not change: start another upgrade with `skep upgrade BUNDLE`";
        errors.immutable(&root.field("spec").field("image"), message);
    }
}
