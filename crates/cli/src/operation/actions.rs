//! Maps each [`Action`] to its command, or to the function behind that.

use std::path::Path;

use skep_client::Context;
use skep_deploy::{backups, stack::Services};
use skep_deploy_operation::{Action, Control, Restore, Role, Verb};

use super::{
    git,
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
        Action::AddGit(git) => git::add(ctx, git).await.map(Next::from),
        Action::Edit(edit) => Box::pin(releases::edit(ctx, edit)).await.map(done),
        Action::UpdateImages { app } => Box::pin(releases::update_images(ctx, app)).await.map(done),
        Action::Control(request) => control(ctx, request).await.map(done),
        Action::Sync { app } => Ok(Words::new("app sync").app(app).into()),
        Action::RollBack {
            app,
            release,
            with_data,
            dry_run,
        } => {
            let words = Words::new("app rollback").app(app).number(*release);
            Ok(words
                .flag("--with-data", *with_data)
                .flag("--dry-run", *dry_run)
                .into())
        }
        Action::Remove {
            app,
            delete_claims,
            dry_run,
        } => Ok(Words::new("app rm")
            .app(app)
            .flag("--delete-claims", *delete_claims)
            .flag("--dry-run", *dry_run)
            .into()),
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
        Action::SetUpBackups { directory, password } => {
            let schedule = backups::set_up_nightly(ctx, directory, || Ok(password.clone())).await?;
            let attempt = backups::request(ctx, &schedule, false).await?;
            ctx.print(&backups::summary(ctx, &attempt, backups::Vocabulary::Kubernetes)?)
                .map(done)
        }
        Action::Restore(request) => Ok(restore(request).into()),
    }
}

async fn control(ctx: &Context, request: &Control) -> anyhow::Result<()> {
    let services = Services::read(ctx, &request.stack).await?;
    let names = match &request.service {
        Some(service) => vec![service.to_string()],
        None => services.by_default(None),
    };
    if names.is_empty() {
        return Ok(());
    }
    match request.verb {
        Verb::Stop => services.stop(&names, Some(TIMEOUT)).await,
        Verb::Start => services.start(&names, Some(TIMEOUT)).await,
        Verb::Restart => services.restart(&names, Some(TIMEOUT)).await,
    }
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
