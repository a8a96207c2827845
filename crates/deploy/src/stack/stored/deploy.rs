//! Converts and deploys a [`StoredProject`] as if in its directory. Nothing is built, and no container of Compose is stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use skep_api::{
    Kind, Secret,
    host_paths::is_within,
    stack::{CONTAINER_OPTIONS, SERVICE, member_name},
};
use skep_client::{Context, ResourceId, live};
use skep_deploy_compose::{Build, Directory, Options, Project, Report, Site, Stack, Upload};
use skep_image_registry::Reference;

use super::{
    capture::with_side_files,
    continuity,
    replay::{self, Replay},
};
use crate::{
    app::{Origin, StoredProject},
    authority::Verdict,
    release::InstallOptions,
    stack::{
        DeployOptions, Pull, Survey,
        images::is_build_tag,
        inventory::{self, Item, WORKLOADS},
        left_volumes,
        local_node::visible_nodes,
        pin_images, release, restricted, survey,
    },
};

pub(crate) async fn deploy_stored(
    ctx: &Context,
    stack: &str,
    stored: &StoredProject,
    (origin, variables): (Origin, String),
    install: &InstallOptions,
) -> anyhow::Result<()> {
    let parsed = Replay {
        project: stored,
        has_stand_ins: false,
    };
    let project = reported(ctx, |report| replay::load(stored, &variables, &parsed, report))?;
    let mut live = workloads(ctx, stack).await?;
    let mut survey = Survey::of_stored(ctx, stack, &project).await?;
    survey.scope.is_compose = true;
    survey.scope.untouched = replay::disabled(stored, &variables, &parsed, &project);
    live.retain(|old| !survey.scope.leaves(old));
    // Somebody else's files are converted as for their author.
    let is_trusted = Verdict::of(ctx, &origin.records, &[]).await?.is_trusted();
    survey.site.opens_localhost &= is_trusted;
    if is_trusted {
        survey.site.remote_volumes = left_volumes::to_adopt(&survey.left.volumes)?;
        survey.left.warn_of_silence(ctx);
    } else {
        left_volumes::warn(ctx, &survey.left.volumes);
    }
    let mut options = Options {
        name: stack.to_owned(),
        always_pull: stored.always_pull,
        restarts_for_edits: false,
        registry_auth: registry_auth(ctx, stack, &live).await?,
        images: built_images(ctx, &project, &live)?,
        site: site_of(stored, &survey.site),
    };
    // An upload has no directory that a service could write to.
    if options.site.directory == Directory::Elsewhere && options.site.copy_to.is_none() {
        options.site.copy_to = survey::copy_target("", &options.site, &visible_nodes(ctx).await?).ok();
    }
    let (mut converted, kept) = convert(ctx, (stored, &project), &options, &variables)?;
    let wanted: Vec<Item> = converted
        .objects
        .iter()
        .cloned()
        .map(Item::new)
        .collect::<Result<_, _>>()?;
    continuity::check(ctx, &options.site, &live, &wanted)?;
    // The first path in the directory: the deployment notes that on the namespace, if the user may.
    if converted.mounts_directory
        && is_trusted
        && !survey.site.is_restricted
        && survey.site.directory != options.site.directory
    {
        survey.site.clone_from(&options.site);
    }
    if !options.site.opens_localhost {
        restricted::keep_localhost(ctx, stack, &mut converted.objects).await?;
    }
    let how = DeployOptions {
        reuse: skep_deploy_plan::Reuse::Restore,
        prune: !install.pruning.is_off,
        dry_run: install.dry_run,
        wait: install.wait.then_some(install.timeout),
        roll_back: install.roll_back,
        consent: install.consent(),
        ..DeployOptions::default()
    };
    if stored.pins_images {
        pin_images(ctx, stack, &survey, &mut converted.objects, Pull::Policy, how).await?;
    }
    let upload = async |files: &Upload| fill(ctx, stack, stored, files).await;
    release::deploy(
        ctx,
        stack,
        (&survey, converted),
        (origin.with_project(Some(kept)), variables),
        how,
        upload,
    )
    .await
}

/// The objects, and the project that their release keeps.
fn convert(
    ctx: &Context,
    (stored, project): (&StoredProject, &Project),
    options: &Options,
    variables: &str,
) -> anyhow::Result<(Stack, StoredProject)> {
    let files = Replay {
        project: stored,
        has_stand_ins: true,
    };
    let converted = reported(ctx, |report| {
        skep_deploy_compose::convert(project, options, &files, report)
    })
    .context("the Compose file has errors")?;
    if let Some(path) = replay::copied_stand_in(stored, &converted.objects) {
        bail!(
            "a service would get a copy of {path}, which only the project's directory has: upload it, or deploy there"
        );
    }
    let lacks = |source: &str| {
        stored
            .outlines
            .keys()
            .any(|path| is_within(path, replay::key(source)))
    };
    if let Some(Upload { source, .. }) = converted.uploads.iter().find(|files| lacks(&files.source)) {
        bail!(
            "a volume would get a copy of {source}, which only the project's directory has: upload it, or deploy there"
        );
    }
    let kept = with_side_files(stored, &files, options, variables).context("the Compose file has errors")?;
    let is_copied = |path: &str| {
        converted
            .uploads
            .iter()
            .any(|files| is_within(path, replay::key(&files.source)))
    };
    for path in stored
        .files
        .keys()
        .filter(|path| !kept.files.contains_key(*path) && !is_copied(path))
    {
        ctx.warn(format_args!("{path} has no effect, and is not kept: nothing names it, or its service mounts the path of a node or a claim"));
    }
    Ok((converted, kept))
}

/// Copies uploaded files into their claim. A browser reports no owners, so every user of the container may write them.
async fn fill(
    ctx: &Context,
    stack: &str,
    stored: &StoredProject,
    Upload { source, claim }: &Upload,
) -> anyhow::Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let mut archive = tar::Builder::new(file.reopen()?);
    let mut directories = BTreeSet::new();
    for (path, stored) in &stored.files {
        let Ok(below) = Path::new(path).strip_prefix(replay::key(source)) else {
            continue;
        };
        let path = PathBuf::from_iter(Path::new(Upload::ENTRY).join(below).components());
        let parents = Vec::from_iter(path.ancestors().skip(1).filter(|parent| *parent != Path::new("")));
        for parent in parents
            .into_iter()
            .rev()
            .filter(|parent| directories.insert(parent.to_path_buf()))
        {
            archive.append_data(&mut header(tar::EntryType::Directory, 0o777, 0), parent, &[][..])?;
        }
        let content = stored.content().map_err(anyhow::Error::msg)?;
        let mut header = header(tar::EntryType::Regular, stored.mode | 0o666, content.len());
        archive.append_data(&mut header, &path, &content[..])?;
    }
    archive.finish()?;
    crate::volume::fill(
        ctx,
        &ResourceId::new(Kind::PersistentVolumeClaim, stack, claim),
        file.path(),
    )
    .await
}

fn header(kind: tar::EntryType, mode: u32, bytes: usize) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
    header.set_size(bytes as u64);
    header
}

fn reported<T>(ctx: &Context, step: impl FnOnce(&mut Report) -> T) -> T {
    let mut report = Report::default();
    let result = step(&mut report);
    report.to_string().lines().for_each(|line| ctx.note(line));
    result
}

async fn workloads(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Item>> {
    let selector = format!("{},{SERVICE}", inventory::selector(stack));
    let workloads = inventory::list(ctx, &WORKLOADS, stack, &selector).await?;
    ensure!(
        workloads
            .iter()
            .filter_map(Item::template)
            .all(|template| template.metadata.annotations.contains_key(CONTAINER_OPTIONS)),
        "the stack has pods of skep 0.4 or earlier, whose data may end with them: run `skep stack up` in its directory"
    );
    Ok(workloads)
}

/// The site as it looks from the project's directory. The cluster's record of that wins: a restore may have moved it.
fn site_of(stored: &StoredProject, surveyed: &Site) -> Site {
    let mut site = surveyed.clone();
    site.surroundings.has_one_node = stored.has_one_node;
    site.copy_to.clone_from(&stored.copy_to);
    match (&stored.node, &surveyed.directory) {
        (None, _) => {}
        (Some(_), Directory::On { node, .. }) => site.node = Some(node.clone()),
        (Some(node), _) => {
            site.node = Some(node.clone());
            site.directory = Directory::On {
                node: node.clone(),
                path: stored.directory.clone(),
            };
        }
    }
    site
}

/// The login that `--with-registry-auth` has given the pods.
async fn registry_auth(
    ctx: &Context,
    stack: &str,
    workloads: &[Item],
) -> anyhow::Result<Option<serde_json::Value>> {
    let mut references = workloads
        .iter()
        .filter_map(Item::template)
        .flat_map(|template| &template.spec.image_pull_secrets);
    let Some(reference) = references.next() else {
        return Ok(None);
    };
    let secret: Secret = live::get_as(ctx, &ResourceId::new(Kind::Secret, stack, &reference.name)).await?;
    Ok(secret
        .text(".dockerconfigjson")
        .and_then(|text| serde_json::from_str(&text).ok()))
}

/// For each service with `build`, the image that was built for it; or else its `image`.
fn built_images(
    ctx: &Context,
    project: &Project,
    workloads: &[Item],
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut images = BTreeMap::new();
    for build in project.builds() {
        let services = build.services.join(", ");
        let image = match running_image(&build, workloads) {
            Some(image) => image,
            None if build.is_named => build.image.clone(),
            None => bail!(
                "{services} has `build`, and a server builds no images: name an `image`, or run `skep stack up` where the sources are"
            ),
        };
        ctx.note(format_args!("nothing is built here: {services} runs {image}"));
        images.extend(
            build
                .services
                .iter()
                .map(|service| (service.clone(), image.clone())),
        );
    }
    Ok(images)
}

fn running_image(build: &Build, workloads: &[Item]) -> Option<String> {
    let names = Vec::from_iter(build.services.iter().map(|service| member_name(service)));
    let image = workloads.iter().find_map(|workload| {
        let container = workload
            .containers()
            .iter()
            .find(|container| names.contains(&container.name))?;
        let pin = workload.pins().remove(&container.name);
        Some(pin.map_or_else(|| container.image.clone(), |pin| pin.image))
    })?;
    let repository = |image: &str| {
        Some(
            image
                .parse::<Reference>()
                .ok()?
                .with_tag("latest")
                .ok()?
                .familiar(),
        )
    };
    (!build.is_named || is_build_tag(&image) && repository(&image) == repository(&build.image))
        .then_some(image)
}
