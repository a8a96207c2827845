//! Deploys uploaded files as a stack. They are laid over those of its last release, so that a forgotten `.env` changes no password.

use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use skep_api::{Application, ReleaseMethod, names, yaml};
use skep_client::{Context, live};

use super::deploy::deploy_stored;
use crate::{
    app::{Content, Draft, Origin, StoredProject, check_is_not_pulled},
    release::InstallOptions,
    stack::project::DEFAULT_FILES,
    stack::project_files::OVERRIDE_FILES,
};

/// Creates or updates a stack from files in memory, by their relative paths.
///
/// # Errors
/// If the files are invalid, would take a service's data away, or the release fails.
pub async fn deploy_upload(
    ctx: &Context,
    stack: &str,
    files: &BTreeMap<String, Vec<u8>>,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    if let Some(problem) = names::dns_label(stack) {
        anyhow::bail!("the stack's name `{stack}` {problem}");
    }
    let (origin, last) = last_release(ctx, stack).await?;
    let mut project = last.project.unwrap_or_else(|| StoredProject {
        name: Some(stack.to_owned()),
        directory: format!("/{stack}"),
        pins_images: true,
        ..StoredProject::default()
    });
    project.is_edited = true;
    for path in project.files.keys().filter(|path| !files.contains_key(*path)) {
        ctx.note(format_args!(
            "{path} is not in the upload: that of the last release is used, if it is needed"
        ));
    }
    files
        .iter()
        .for_each(|(path, content)| project.write(path, content));
    let uploaded = compose_files(files)?;
    if !uploaded.iter().all(|path| project.compose_files.contains(path)) {
        project.compose_files = uploaded;
    }
    deploy_stored(ctx, stack, &project, (origin, last.variables), options).await
}

/// The origin of the next release, and the content of the last one.
async fn last_release(ctx: &Context, stack: &str) -> anyhow::Result<(Origin, Content)> {
    let source = format!("stack {stack}, uploaded");
    let apps: Vec<Application> = live::list_as(ctx, stack, "").await?;
    let is_stack = |app: &&Application| {
        app.spec
            .releases
            .last()
            .is_some_and(|last| last.method == ReleaseMethod::Stack)
    };
    let Some(app) = apps.iter().find(is_stack) else {
        let mut origin = Origin::stack(stack);
        origin.source = source;
        return Ok((origin, Content::default()));
    };
    check_is_not_pulled(app)?;
    let content = Draft::read(ctx, app, None).await?.into_content();
    Ok((
        Origin::next_of(app, ReleaseMethod::Stack, source).with_records_of(&content),
        content,
    ))
}

/// Compose's default files, or else the only file with `services`.
fn compose_files(files: &BTreeMap<String, Vec<u8>>) -> anyhow::Result<Vec<String>> {
    let first_of = |names: [&str; 4]| {
        names
            .into_iter()
            .find(|name| files.contains_key(*name))
            .map(str::to_owned)
    };
    if let Some(main) = first_of(DEFAULT_FILES) {
        return Ok([main].into_iter().chain(first_of(OVERRIDE_FILES)).collect());
    }
    let has_services = |content: &[u8]| {
        yaml::decode(content).is_ok_and(|text| text.lines().any(|line| line.starts_with("services:")))
    };
    let mut candidates = files
        .iter()
        .filter(|(path, content)| !path.contains('/') && has_services(content));
    let (path, _) = candidates
        .next()
        .context("the upload has no Compose file: add one, and name it compose.yaml")?;
    ensure!(
        candidates.next().is_none(),
        "the upload has several Compose files: name the main one compose.yaml"
    );
    Ok(vec![path.clone()])
}
