//! Maps each [`Action`] to its command, or to the function behind that.

use std::path::Path;

use skep_api::ReleaseMethod;
use skep_client::Context;
use skep_deploy::stack::{self, RemoveOptions, Services};
use skep_deploy_operation::{Action, AppName, Control, Restore, Role, Verb};

use super::{
    releases::{self, TIMEOUT},
    words::{Next, Words},
};

pub(super) async fn run(ctx: &Context, action: &Action, directory: &Path) -> anyhow::Result<Next> {
    let done = |()| Next::Done;
    match action {
        Action::DeployStack(upload) => Box::pin(releases::deploy_stack(ctx, upload)).await.map(done),
        Action::DeployManifests(upload) => Box::pin(releases::deploy_manifests(ctx, upload)).await.map(done),
        Action::InstallBundle(bundle) => Box::pin(releases::install_bundle(ctx, bundle, directory))
            .await
            .map(done),
        Action::Edit(edit) => Box::pin(releases::edit(ctx, edit)).await.map(done),
        Action::UpdateImages { app } => Box::pin(releases::update_images(ctx, app)).await.map(done),
        Action::Control(request) => control(ctx, request).await.map(done),
        Action::Sync { app } => Ok(Words::new("app sync").app(app).into()),
        Action::RollBack {
            app,
            release,
            dry_run,
        } => {
            let words = Words::new("app rollback").app(app).number(*release);
            Ok(words.flag("--dry-run", *dry_run).into())
        }
        Action::Remove {
            app,
            delete_claims,
            dry_run,
        } => remove(ctx, app, *delete_claims, *dry_run).await,
        Action::Drain {
            node,
            force,
            delete_emptydir_data,
            dry_run,
        } => Ok(Words::new("drain --ignore-daemonsets --timeout=30m")
            .name(node)
            .flag("--force", *force)
            .flag("--delete-emptydir-data", *delete_emptydir_data)
            .flag("--dry-run", *dry_run)
            .into()),
        Action::Invite { role } => Ok(invite(*role).into()),
        Action::BackUp { schedule } => Ok(Words::new("backup now").name(schedule).into()),
        Action::Restore(request) => Ok(restore(request).into()),
    }
}

async fn control(ctx: &Context, request: &Control) -> anyhow::Result<()> {
    let services = Services::read(ctx, &request.stack).await?;
    let names = Vec::from_iter(request.service.iter().map(ToString::to_string));
    match request.verb {
        Verb::Stop => services.stop(&names, Some(TIMEOUT)).await,
        Verb::Start => services.start(&names, Some(TIMEOUT)).await,
        Verb::Restart => services.restart(&names, Some(TIMEOUT)).await,
    }
}

/// A stack's own plan also names the claims that no release lists, such as those for the volumes of its images.
async fn remove(ctx: &Context, app: &AppName, delete_claims: bool, dry_run: bool) -> anyhow::Result<Next> {
    let history = releases::get(ctx, app).await?.spec.releases;
    if dry_run
        && history
            .last()
            .is_some_and(|last| last.method == ReleaseMethod::Stack)
    {
        let options = RemoveOptions {
            volumes: delete_claims,
            dry_run,
            ..RemoveOptions::default()
        };
        stack::remove(ctx, &app.namespace, options).await?;
        return Ok(Next::Done);
    }
    let words = Words::new("app rm")
        .app(app)
        .flag("--delete-claims", delete_claims);
    Ok(words.flag("--dry-run", dry_run).into())
}

fn invite(role: Role) -> Words {
    Words::new(match role {
        Role::Node => "invite --role=node",
        Role::Server => "invite --role=server",
        Role::Witness => "invite --role=witness",
    })
}

fn restore(request: &Restore) -> Words {
    Words::new("backup restore")
        .name(&request.schedule)
        .option("--backup", &request.backup)
        .option("--namespace", &request.namespace)
        .flag("--replace", request.replace)
        .flag("--dry-run", request.dry_run)
}
