//! Validates backup schedules.

use http::Uri;

use super::{cron_job, meta, selector};
use crate::{BackupScheduleSpec, SftpLogin, errors::Errors, names, path::Path};

pub(crate) fn check(spec: &BackupScheduleSpec, path: &Path<'_>, errors: &mut Errors) {
    cron_job::schedule(&spec.schedule, &spec.time_zone, path, errors);
    // The value is not quoted: it may have a password.
    if !is_repository(spec) {
        errors.invalid(
            &path.field("repository"),
            "must be a directory's absolute path, `s3:https://HOST/BUCKET[/PATH]`, `sftp:USER@HOST:PATH`, `sftp://USER@HOST:PORT/PATH` or `rest:https://HOST[/PATH]`; credentials belong in the Secret of `secretName`",
        );
    }
    meta::reference(&spec.secret_name, &path.field("secretName"), errors);
    if !spec.server.is_empty() {
        meta::reference(&spec.server, &path.field("server"), errors);
    }
    let list = path.field("namespaces");
    for (index, pattern) in spec.namespaces.iter().enumerate() {
        errors.about(
            &list.index(index),
            pattern,
            names::dns_label(&pattern.replace('*', "a")),
        );
    }
    for (field, paths) in [
        ("hostPaths", &spec.host_paths),
        ("excludePaths", &spec.exclude_paths),
    ] {
        let list = path.field(field);
        for (index, text) in paths.iter().enumerate() {
            if !text.starts_with('/') || text.contains('*') || text.split('/').any(|part| part == "..") {
                errors.invalid(&list.index(index), "must be an absolute path without `*` and `..`, such as /srv/media: all below it counts too");
            }
        }
    }
    if let Some(wanted) = &spec.claim_selector {
        selector::check(wanted, &path.field("claimSelector"), errors);
    }
    meta::between(
        spec.full_every_days.unwrap_or(1),
        1,
        366,
        &path.field("fullEveryDays"),
        errors,
    );
    let keep = path.field("keep");
    let rules = spec.retention().rules();
    for (name, count) in rules {
        meta::non_negative(count, &keep.field(name), errors);
    }
    if rules.iter().all(|(_, count)| *count == 0) {
        errors.invalid(&keep, "keeps no backup: write for example `last: 7`");
    }
    meta::between(
        spec.check_percent.unwrap_or(0),
        0,
        100,
        &path.field("checkPercent"),
        errors,
    );
}

fn is_repository(spec: &BackupScheduleSpec) -> bool {
    let is_server = |url: &Uri| {
        matches!(url.scheme_str(), Some("http" | "https"))
            && url
                .authority()
                .is_some_and(|to| !to.host().is_empty() && !to.as_str().contains('@'))
            && url.query().is_none()
    };
    let url = |prefix: &str| {
        spec.repository
            .strip_prefix(prefix)?
            .parse()
            .ok()
            .filter(is_server)
    };
    let is_known = spec.has_directory()
        || url("s3:").is_some_and(|url| url.path().len() > 1)
        || url("rest:").is_some()
        || SftpLogin::of(&spec.repository).is_some();
    is_known && !spec.repository.contains(char::is_control)
}
