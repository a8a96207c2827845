//! The actions that make a release: of uploaded files, of a bundle, of edited texts, or with newer images.

use std::{collections::BTreeMap, path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;
use skep_api::{Application, Kind, ReleaseMethod, yaml};
use skep_client::{Context, ResourceId, live, reads, text};
use skep_deploy::{
    app::{self, Content, Draft, Origin, Pruning, check_is_not_pulled},
    bundle::{self, SiteOptions},
    manifests::has_manifest_extension,
    release::{self, InstallOptions, Request},
    stack::{self, DeployOptions},
};
use skep_deploy_bundle::Trust;
use skep_deploy_operation::{AppName, Bundle, Edit, Files, OperationSpec, Policy, Upload};
use skep_image_policy::PublicKey;

use super::difference;

/// How long pods may take to become ready, or to end.
pub(super) const TIMEOUT: Duration = Duration::from_mins(15);

const FILES_MAX: usize = 500;

pub(super) async fn get(ctx: &Context, app: &AppName) -> anyhow::Result<Application> {
    app::get(&ctx.with_default_namespace(&app.namespace), &app.name).await
}

pub(super) async fn deploy_stack(ctx: &Context, upload: &Upload) -> anyhow::Result<()> {
    stack::deploy_upload(
        ctx,
        &upload.app.namespace,
        &decode(&upload.files)?,
        &options(upload.policy),
    )
    .await
}

pub(super) async fn deploy_manifests(ctx: &Context, upload: &Upload) -> anyhow::Result<()> {
    let ctx = &ctx.with_default_namespace(&upload.app.namespace);
    let mut manifests = Vec::new();
    for (path, content) in decode(&upload.files)? {
        ensure!(
            has_manifest_extension(Path::new(&path)),
            "{path} is no manifest: upload only .yaml, .yml and .json files"
        );
        manifests.extend(yaml::manifests(&text::decoded(&path, &content)?).context(path)?);
    }
    // The installation creates it if it is missing, and the role `edit` may not write it.
    let own = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": ctx.namespace() } });
    manifests.retain(|manifest| *manifest != own);
    ensure!(
        !manifests.is_empty(),
        "the upload has no objects, and nothing was changed"
    );
    let name = target(ctx, &upload.app).await?;
    let mut origin = Origin::manifests(std::slice::from_ref(&name));
    origin.app = Some(name);
    release::install(
        ctx,
        Request::new(origin, Content::of_manifests(manifests)),
        &options(upload.policy),
    )
    .await
}

/// The bundle's own Helm is not run: the user chooses the key, and may not run programs on a server.
pub(super) async fn install_bundle(ctx: &Context, upload: &Bundle, directory: &Path) -> anyhow::Result<()> {
    let ctx = &ctx.with_default_namespace(&upload.app.namespace);
    let key: PublicKey = upload.key.parse().context("the signer's key")?;
    // Messages then do not name the server's directory.
    std::env::set_current_dir(directory)?;
    let opened = skep_deploy_bundle::Bundle::open(Path::new(OperationSpec::BUNDLE), Trust::Keys(&[key]))?;
    let site = SiteOptions {
        app: Some(target(ctx, &upload.app).await?),
        ..SiteOptions::default()
    };
    let request = Request {
        bundle: None,
        ..bundle::request(&opened, &site)?
    };
    bundle::install(ctx, (&opened, request), (&options(upload.policy), &[]), async {
        Ok(())
    })
    .await
}

pub(super) async fn edit(ctx: &Context, edit: &Edit) -> anyhow::Result<()> {
    let app = get(ctx, &edit.app).await?;
    let mut draft = Draft::read(ctx, &app, None).await?;
    let before = draft.texts();
    draft.edit(&edit.version, &edit.texts)?;
    if edit.policy.dry_run {
        ctx.print(&difference::of_texts(&before, &draft.texts()))?;
    }
    draft.install(ctx, &options(edit.policy)).await
}

pub(super) async fn update_images(ctx: &Context, app: &AppName) -> anyhow::Result<()> {
    check_is_not_pulled(&get(ctx, app).await?)?;
    let options = DeployOptions {
        wait: Some(TIMEOUT),
        ..DeployOptions::default()
    };
    stack::update_images(ctx, &app.namespace, options).await
}

/// The name of the application for manifests or a bundle, unless that is installed in another way.
async fn target(ctx: &Context, app: &AppName) -> anyhow::Result<String> {
    let name = app::check_name(&app.name).context("the application's name")?;
    if let Some(found) = reads::find(ctx, &ResourceId::new(Kind::Application, ctx.namespace(), &name)).await?
    {
        let found: Application = live::typed(found)?;
        check_is_not_pulled(&found)?;
        ensure!(
            found
                .spec
                .releases
                .last()
                .is_none_or(|last| last.method == ReleaseMethod::Manifests),
            "the application {name} is a stack or a chart: choose another name"
        );
    }
    Ok(name)
}

fn decode(files: &Files) -> anyhow::Result<BTreeMap<String, Vec<u8>>> {
    ensure!(
        files.len() <= FILES_MAX,
        "an upload has at most {FILES_MAX} files: leave out data and sources"
    );
    let file = |(path, content): (&String, &String)| {
        ensure!(
            path.split('/').all(|part| !["", ".", ".."].contains(&part)),
            "{path} is no path within the upload"
        );
        Ok((
            path.clone(),
            BASE64_STANDARD.decode(content).with_context(|| path.clone())?,
        ))
    };
    files.iter().map(file).collect()
}

fn options(policy: Policy) -> InstallOptions {
    InstallOptions {
        dry_run: policy.dry_run,
        wait: true,
        timeout: TIMEOUT,
        pruning: Pruning {
            is_off: !policy.prune,
            ..Pruning::default()
        },
        roll_back: policy.roll_back,
        ..InstallOptions::default()
    }
}
