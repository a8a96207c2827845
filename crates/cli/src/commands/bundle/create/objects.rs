//! Reads the manifests and Compose files that the flags name.

use std::path::PathBuf;

use anyhow::{bail, ensure};
use serde_json::Value;
use skep_client::Context;
use skep_deploy::bundle::create::check_manifest;
use skep_deploy_render::refuse_bare_ciphertext_in;

use crate::{commands::stack::ProjectArgs, failures::Failures, manifests::FileArgs};

/// The documents of all files. With `--namespace`, those without a namespace get it.
pub(super) fn read(files: &FileArgs, ctx: &Context) -> anyhow::Result<Vec<Value>> {
    let mut failures = Failures::default();
    if let [first, others @ ..] = &files.skipped()[..] {
        let more = if others.is_empty() {
            String::new()
        } else {
            format!(" (nor {} more)", others.len())
        };
        ctx.warn(format_args!("{} is not read{more}, and an installation deletes what a bundle no longer has: pass -R or a further -f", first.display()));
    }
    let mut objects = Vec::new();
    for (origin, values) in files.read(&mut failures) {
        objects.extend(
            values
                .into_iter()
                .filter_map(|value| failures.keep(check_manifest(&origin, value, ctx))),
        );
    }
    ensure!(!failures.any(), "no bundle was written");
    ensure!(
        files.is_empty() || !objects.is_empty(),
        "the manifests contain no objects"
    );
    Ok(objects)
}

/// The documents of `--site-objects`.
pub(super) fn of_site(paths: &[PathBuf]) -> anyhow::Result<Vec<Value>> {
    let files = Vec::from_iter(paths.iter().map(|path| path.display().to_string()));
    let mut errors = Vec::new();
    let read = skep_deploy::manifests::read(&files, true, |error| errors.push(format!("{error:#}")));
    ensure!(errors.is_empty(), "--site-objects: {}", errors.join("; "));
    Ok(read.into_iter().flat_map(|(_, documents)| documents).collect())
}

/// The objects of a Compose project, as `skep convert` prints them; none without files.
pub(super) fn convert(files: &[PathBuf], project: &ProjectArgs, ctx: &Context) -> anyhow::Result<Vec<Value>> {
    if files.is_empty() {
        if let Some(flag) = project.first_given() {
            bail!("{flag} is for Compose files: name one with --compose, or leave the flag out");
        }
        return Ok(Vec::new());
    }
    let name = ctx.options().namespace.clone();
    let loaded = project.load(files, name.as_deref())?;
    let name = name.unwrap_or_else(|| loaded.default_name());
    let stack = loaded.convert(&skep_deploy_compose::Options {
        name,
        ..Default::default()
    })?;
    if let Some(upload) = stack.uploads.first() {
        bail!(
            "{} would be copied into a claim, which a bundle cannot do: put these files into the image",
            upload.source
        );
    }
    ensure!(
        !stack.mounts_directory,
        "a service mounts a directory of the project, which the site does not have: put these files into the image, or use a volume"
    );
    refuse_bare_ciphertext_in(&stack.objects)?;
    eprintln!("Warning: whoever has the bundle can read the services' variables, also those from .env");
    Ok(stack.objects)
}
