//! The sources of applications. Their texts become arguments of `git` and paths on a server.

use std::{ops::RangeInclusive, time::Duration};

use crate::{
    ApplicationSource, ChartSource, GitSource, ParseScheduleError, PublicKey, ReleaseWindow, Schedule,
    VersionRange, duration,
    errors::Errors,
    image::{Digest, Reference},
    names,
    path::Path,
};

const DEPENDENCIES_MAX: usize = 100;

pub(crate) fn check(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    let is_bundle = !source.bundle.is_empty();
    let is_directory = !source.folder.is_empty();
    let stated = [
        source.git.is_some(),
        !source.oci.is_empty(),
        source.chart.is_some() && !source.has_tree(),
        is_bundle,
        !source.channel.is_empty(),
        is_directory,
    ];
    if stated.into_iter().filter(|is_stated| *is_stated).count() != 1 {
        return errors.required(
            path,
            "must have exactly one of git, oci, bundle, channel and folder, or a chart, alone or beside git or oci",
        );
    }
    let mut about = |field: &str, value: &str, check: &dyn Fn(&str) -> Option<String>| {
        if !value.is_empty() {
            errors.about(&path.field(field), value, check(value));
        }
    };
    about("oci", &source.oci, &|name| {
        name.parse::<Reference>().err().map(|error| error.to_string())
    });
    about("snapshot", &source.snapshot, &|name| {
        let is_pinned = name
            .parse::<Reference>()
            .is_ok_and(|name| name.digest().is_some());
        (!is_pinned || source.has_bundles())
            .then(|| "must be NAME@DIGEST, beside git, oci or chart".to_owned())
    });
    about("folder", &source.folder, &|directory| {
        (!directory.starts_with('/') || has_parent_segment(directory))
            .then(|| "must be an absolute path without `..`".to_owned())
    });
    about("path", &source.path, &|path| {
        if is_bundle {
            Some("is not for a bundle's URL".to_owned())
        } else {
            relative(path)
        }
    });
    about("secretName", &source.secret_name, &names::dns_subdomain);
    about(
        "valuesSecretName",
        &source.values_secret_name,
        &names::dns_subdomain,
    );
    about(
        "serviceAccountName",
        &source.service_account_name,
        &names::dns_subdomain,
    );
    about("interval", &source.interval, &|text| within(text, 1..=720 * 3600));
    about("timeout", &source.timeout, &|text| within(text, 1..=3600));
    bundles(source, path, errors);
    dependencies(source, &path.field("dependsOn"), errors);
    if source.service_account_name.is_empty() {
        errors.required(
            &path.field("serviceAccountName"),
            "must name the account with whose rights releases are installed",
        );
    }
    let files = path.field("valuesFiles");
    for (index, file) in source.values_files.iter().enumerate() {
        let misplaced = source
            .has_bundles()
            .then(|| "is not for bundles: use valuesSecretName".to_owned());
        errors.about(&files.index(index), file, misplaced.or_else(|| relative(file)));
    }
    keys(source, &path.field("keys"), errors);
    match &source.notation {
        Some(_) if source.oci.is_empty() => {
            errors.forbidden(&path.field("notation"), "is only for oci: use keys");
        }
        Some(trust) => super::image_policy::notation(trust, &path.field("notation"), errors),
        None => {}
    }
    if let Some(source) = &source.git {
        git(source, &path.field("git"), errors);
    }
    if let Some(source) = &source.chart {
        chart(source, &path.field("chart"), errors);
    }
    if let Some(times) = &source.window {
        window(times, &path.field("window"), errors);
    }
}

/// The fields that only sources of bundles have.
fn bundles(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    for (field, url) in [("bundle", &source.bundle), ("channel", &source.channel)] {
        if let Some(problem) = http_url(url).filter(|_| !url.is_empty()) {
            errors.invalid(&path.field(field), problem);
        }
    }
    let site = path.field("site");
    let is_channel = !source.channel.is_empty();
    if source.channel.contains(['?', '#']) {
        errors.invalid(&path.field("channel"), "must have no query");
    }
    match &*source.site {
        "" if is_channel => errors.required(&site, "must be the name that `skep fleet enroll` was given"),
        "" => {}
        name if is_channel || !source.folder.is_empty() => errors.about(&site, name, names::dns_label(name)),
        _ => errors.forbidden(&site, "is for a channel or a directory"),
    }
    if is_channel && source.secret_name.is_empty() {
        let advice = "must name a Secret whose `password` is the token of `skep fleet enroll`";
        errors.required(&path.field("secretName"), advice);
    }
    if source.upgrade_skep && !source.has_bundles() {
        errors.forbidden(&path.field("upgradeSkep"), "is for bundles, which have programs");
    }
}

fn git(git: &GitSource, path: &Path<'_>, errors: &mut Errors) {
    // The URL is not quoted: it may have a password.
    if let Some(problem) = git_url(&git.url) {
        errors.invalid(&path.field("url"), problem);
    }
    if [&git.branch, &git.tag, &git.version, &git.commit]
        .iter()
        .filter(|text| !text.is_empty())
        .count()
        > 1
    {
        errors.forbidden(path, "may have only one of branch, tag, version and commit");
    }
    let is_hash = matches!(git.commit.len(), 0 | 40 | 64)
        && git.commit.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f'));
    let problem = (!is_hash).then(|| "must be the whole hash, as `git rev-parse` prints it".to_owned());
    errors.about(&path.field("commit"), &git.commit, problem);
    for (field, name) in [("branch", &git.branch), ("tag", &git.tag)] {
        let is_wrong = name.contains(|c: char| c.is_control() || " ~^:?*[\\".contains(c));
        errors.about(
            &path.field(field),
            name,
            is_wrong.then(|| "is no name of Git's; `version` takes a range".to_owned()),
        );
    }
    if let Err(error) = git.version_range()
        && !git.version.is_empty()
    {
        errors.about(
            &path.field("version"),
            &git.version,
            Some(format!("must be a range such as 1.x or `>=1.2, <2`: {error}")),
        );
    }
}

fn chart(chart: &ChartSource, path: &Path<'_>, errors: &mut Errors) {
    let problem = match chart.repository.split_once("://") {
        Some(("oci" | "https" | "http", rest)) => http_url(&format!("https://{rest}")),
        _ => Some("must begin with https://, http:// or oci://".to_owned()),
    };
    if let Some(problem) = problem {
        errors.invalid(&path.field("repository"), problem);
    }
    let is_name = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    };
    let problem =
        (!chart.name.split('/').all(is_name)).then(|| "must be a chart's name, such as podinfo".to_owned());
    errors.about(&path.field("name"), &chart.name, problem);
    // In a registry, it may be any tag.
    if !chart.version.is_empty() && !chart.repository.starts_with("oci://") {
        errors.about(
            &path.field("version"),
            &chart.version,
            chart.version.parse::<VersionRange>().err(),
        );
    }
    if !chart.digest.is_empty() && chart.digest.parse::<Digest>().is_err() {
        errors.invalid(&path.field("digest"), "must be sha256: and 64 hexadecimal digits");
    }
    if !chart.secret_name.is_empty() {
        errors.about(
            &path.field("secretName"),
            &chart.secret_name,
            names::dns_subdomain(&chart.secret_name),
        );
    }
}

fn dependencies(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    if source.depends_on.len() > DEPENDENCIES_MAX {
        return errors.invalid(
            path,
            format!("may name at most {DEPENDENCIES_MAX} applications: depend on one that has them"),
        );
    }
    for (index, other) in source.depends_on.iter().enumerate() {
        let path = path.index(index);
        errors.about(
            &path.field("name"),
            &other.name,
            names::dns_subdomain(&other.name),
        );
        if !other.namespace.is_empty() {
            errors.about(
                &path.field("namespace"),
                &other.namespace,
                names::dns_label(&other.namespace),
            );
        }
    }
}

fn git_url(url: &str) -> Option<String> {
    if url.starts_with("http") && url.contains("://") {
        return http_url(url);
    }
    let authority = match url.strip_prefix("ssh://") {
        Some(rest) => rest.split_once('/'),
        None => url.split_once(':').filter(|(host, path)| {
            host.contains('@') && !path.starts_with([':', '-']) && !path.starts_with("//")
        }),
    };
    let is_name = |text: &str, more: &str| {
        !text.is_empty()
            && !text.starts_with('-')
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || more.contains(c))
    };
    let is_valid = authority.is_some_and(|(authority, path)| {
        let (user, host) = authority.split_once('@').unwrap_or(("git", authority));
        is_name(user, "._-")
            && is_name(host, "._-:[]")
            && !path.is_empty()
            && !path.contains(char::is_control)
    });
    (!is_valid).then(|| "must be http(s)://HOST/PATH, ssh://USER@HOST/PATH or USER@HOST:PATH".to_owned())
}

fn http_url(url: &str) -> Option<String> {
    let parsed = url
        .parse::<http::Uri>()
        .ok()
        .filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
    match parsed.as_ref().and_then(http::Uri::authority) {
        None => Some("must be a URL that begins with https:// or http://".to_owned()),
        Some(authority) if authority.as_str().contains('@') => Some(
            "must not have a user or password: put `username` and `password` into the Secret of secretName"
                .to_owned(),
        ),
        Some(_) => None,
    }
}

fn keys(source: &ApplicationSource, path: &Path<'_>, errors: &mut Errors) {
    if source.keys.is_empty() && source.has_bundles() {
        errors.required(path, "must have the bundle.pub of whoever creates the bundles");
    }
    for (index, key) in source.keys.iter().map(|key| key.trim()).enumerate() {
        let is_ssh = ["ssh-", "ecdsa-", "sk-"]
            .iter()
            .any(|start| key.starts_with(start))
            && key.lines().count() == 1;
        let problem = match source.git {
            Some(_) if is_ssh || key.starts_with("-----BEGIN PGP PUBLIC KEY BLOCK-----") => None,
            Some(_) => Some("must be one public key of SSH, or an armored public key of OpenPGP".to_owned()),
            None => key.parse::<PublicKey>().err().map(|error| error.to_string()),
        };
        problem
            .into_iter()
            .for_each(|problem| errors.invalid(&path.index(index), problem));
    }
}

fn window(window: &ReleaseWindow, path: &Path<'_>, errors: &mut Errors) {
    let problem = match Schedule::new(&window.schedule, &window.time_zone) {
        Err(ParseScheduleError::TimeZone(problem)) => {
            return errors.about(&path.field("timeZone"), &window.time_zone, Some(problem));
        }
        Err(error) => Some(error.to_string()),
        Ok(_) if window.schedule.contains("@every") => {
            Some("must name times of the day, as `0 2 * * *` does".to_owned())
        }
        Ok(schedule) => (!schedule.ever_runs()).then(|| "names no day that exists".to_owned()),
    };
    errors.about(&path.field("schedule"), &window.schedule, problem);
    errors.about(
        &path.field("duration"),
        &window.duration,
        within(&window.duration, 60..=720 * 3600),
    );
}

pub(super) fn within(text: &str, seconds: RangeInclusive<u64>) -> Option<String> {
    let [least, most] = [seconds.start(), seconds.end()].map(|seconds| Duration::from_secs(*seconds));
    match duration::parse(text) {
        Ok(length) if (least..=most).contains(&length) => None,
        Ok(_) => Some(format!(
            "must be from {}s to {}h",
            least.as_secs(),
            most.as_secs() / 3600
        )),
        Err(problem) => Some(problem),
    }
}

fn relative(path: &str) -> Option<String> {
    (path.starts_with('/') || has_parent_segment(path))
        .then(|| "must be a relative path without `..`".to_owned())
}

fn has_parent_segment(path: &str) -> bool {
    path.split('/').any(|part| part == "..")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn git_gets_no_url_that_names_a_file_a_program_or_an_option() {
        for url in [
            "https://h/r.git",
            "http://h:3000/r",
            "ssh://git@h:2222/r",
            "ssh://[::1]/r",
            "git@h:team/r.git",
        ] {
            assert_eq!(git_url(url), None, "{url}");
        }
        let wrong = [
            "",
            "/srv/r",
            "file:///r",
            "ext::sh",
            "a@b::x",
            "-u@h:r",
            "git@-oX:r",
            "ssh://-oX/r",
            "ssh://u:p@h/r",
            "https://u:p@h/r",
            "git://h/r",
        ];
        for url in wrong {
            assert!(git_url(url).is_some(), "{url}");
        }
    }
}
