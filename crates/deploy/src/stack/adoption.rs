//! Takes a project over from Compose or Swarm, and hands it back. The stack's namespace remembers what was stopped.

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use skep_api::Kind;
use skep_api::marks::ADOPTED;
use skep_client::{Context, Header, ResourceId, errors, live, reads};
use skep_deploy_compose::{Adopted, Directory};

use super::{
    DeployOptions, RemoveOptions, Services, Survey, docker,
    former::{self, Former, Undo},
    inventory::{Item, STORAGE},
    remove,
    starts::Starts,
    status::Service,
    way_back,
};

impl Survey {
    /// Says what a deployment takes over.
    ///
    /// # Errors
    /// If that still runs and is not to be stopped, or the stack has other data than it.
    pub(super) fn announce(
        &self,
        ctx: &Context,
        (wanted, adopted): (&[Item], &[Adopted]),
        options: DeployOptions,
    ) -> anyhow::Result<()> {
        for Adopted { volume, claim } in adopted {
            ctx.note(format_args!(
                "Docker volume {volume} becomes volume {claim}, with its data; skep never erases it"
            ));
        }
        let running = self.running();
        if self.is_deployed && !options.adopt && running.iter().all(|former| former.has_pod) {
            for former in running {
                ctx.warn(format_args!(
                    "{} runs beside the stack: --adopt stops it",
                    former.title
                ));
            }
            return Ok(());
        }
        self.check_volumes(ctx, wanted)?;
        for volume in self.superseded.iter().filter(|_| options.adopt) {
            ctx.warn(format_args!(
                "the Docker volume {volume} is not taken over: the stack has data of its own. To give that up, run `skep stack down --volumes` first"
            ));
        }
        let started_in = self.former.iter().find_map(|former| former.directory.as_ref());
        if let (Some(other), Directory::On { path, .. }) = (started_in, &self.site.directory)
            && other != path
        {
            ctx.warn(format_args!(
                "the project was started in {other}, but its relative paths now lead to {path}"
            ));
        }
        for former in &running {
            ctx.note(format_args!(
                "{} is to be stopped, and kept for the way back",
                former.title
            ));
        }
        ensure!(
            running.is_empty() || options.adopt || options.dry_run,
            "the project is running, and nothing was changed: pass --adopt to take it over, or name a second instance that runs beside it, as in `skep stack up -p NAME`"
        );
        Ok(())
    }

    /// Names the volumes that the stack would not go on with.
    fn check_volumes(&self, ctx: &Context, wanted: &[Item]) -> anyhow::Result<()> {
        let claims = &self.site.claims;
        let is_taken = |volume: &String| {
            claims
                .values()
                .any(|claim| claim.docker_volume.as_ref() == Some(volume))
                || wanted
                    .iter()
                    .any(|item| item.is_any(&STORAGE) && item.mentions(volume))
        };
        for former in &self.former {
            for (path, volume) in former.volumes.iter().filter(|(_, volume)| !is_taken(volume)) {
                let title = &former.title;
                let runs = former.undo.is_some();
                ensure!(
                    claims.is_empty() || !runs,
                    "{title} has its {path} in the Docker volume {volume}, but the stack has data of its own, and nothing was changed: give the stack another name, or remove it first with `skep stack down --volumes`"
                );
                if claims.is_empty() {
                    ctx.warn(format_args!(
                        "{path} of {title} is not taken over: its data stays in the Docker volume {volume}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Stops what the stack replaces.
    pub(super) async fn adopt(&self, ctx: &Context, stack: &str) -> anyhow::Result<()> {
        let running = self.running();
        if running.is_empty() {
            return Ok(());
        }
        // An interrupted adoption has seen them as they were.
        let mut record = record(ctx, stack).await?;
        let new = running.iter().filter_map(|former| former.undo.clone());
        let new: Vec<Undo> = new
            .filter(|undo| record.iter().all(|known| known.id() != undo.id()))
            .collect();
        record.extend(new);
        annotate(ctx, stack, ADOPTED, serde_json::to_string(&record)?.into()).await?;
        ctx.note(format_args!(
            "stopping them; `skep stack down --hand-back {stack}` starts them again"
        ));
        former::stop(&running).await
    }

    /// Notes the directory that the stack mounts, for deployments from other machines.
    pub(super) async fn note_directory(&self, ctx: &Context, stack: &str) -> anyhow::Result<()> {
        match &self.site.directory {
            Directory::On { node, path } if self.site.node.as_ref() == Some(node) => {
                annotate(
                    ctx,
                    stack,
                    skep_api::stack::DIRECTORY,
                    format!("{node}:{path}").into(),
                )
                .await
            }
            _ => Ok(()),
        }
    }

    pub(super) fn running(&self) -> Vec<&Former> {
        self.former
            .iter()
            .filter(|former| former.undo.is_some() && !self.scope.untouched.contains(&former.service))
            .collect()
    }
}

/// Removes a stack, copies its own volumes for the Compose `project`, and starts what its adoption has stopped, on the data as it is now.
///
/// # Errors
/// If the local engine lacks what the stack has adopted; then it stays.
pub async fn hand_back(ctx: &Context, stack: &str, project: &str) -> anyhow::Result<()> {
    let record = record(ctx, stack).await?;
    let claims = way_back::own_claims(ctx, stack).await?;
    if record.is_empty() && claims.is_empty() {
        bail!(
            "stack {stack} has stopped nothing of Compose or Swarm, and has created no volume: leave out --hand-back"
        );
    }
    docker::run(&["version"])
        .await
        .with_context(|| format!("stack {stack} stays: run this where Compose is to run"))?;
    way_back::check_is_here(ctx, stack, &claims, project).await?;
    for undo in &record {
        undo.check().await.with_context(|| {
            format!("stack {stack} stays: run this where it was adopted; or remove it without --hand-back, and start the project as before")
        })?;
    }
    let starts = Starts::of(&record).await?;
    warn_of_old_images(ctx, stack, &record).await?;
    let options = RemoveOptions {
        is_handed_back: true,
        ..RemoveOptions::default()
    };
    remove(ctx, stack, options).await?;
    for claim in &claims {
        Box::pin(way_back::copy(ctx, claim, project)).await?;
    }
    if record.is_empty() {
        return ctx.print(&format!(
            "stack {stack} handed back: start it with `docker compose up -d`\n"
        ));
    }
    starts.run(ctx).await.with_context(|| {
        format!("stack {stack} is removed, but the project is not up: start it with `docker compose up -d`")
    })?;
    match annotate(ctx, stack, ADOPTED, Value::Null).await {
        Err(error) if !errors::is_not_found(&error) => Err(error),
        _ => ctx.print(&format!("stack {stack} handed back\n")),
    }
}

/// An old program may damage data that a newer one has migrated.
async fn warn_of_old_images(ctx: &Context, stack: &str, record: &[Undo]) -> anyhow::Result<()> {
    let services = Services::read_any(ctx, stack).await?;
    let containers = record
        .iter()
        .filter(|undo| matches!(undo, Undo::Container { .. }));
    let containers =
        docker::inspect("container", &Vec::from_iter(containers.map(Undo::id)).join(" ")).await?;
    for former in containers.iter().filter_map(former::of_container) {
        let pin = services.find(&former.service).and_then(Service::pin);
        if pin.is_some_and(|pin| !pin.id.is_empty() && Some(pin.id) != former.image_id) {
            ctx.warn(format_args!(
                "{} has another image than the stack has run on its data: `docker compose up -d` updates it",
                former.title
            ));
        }
    }
    Ok(())
}

async fn record(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Undo>> {
    let namespace = reads::find(ctx, &ResourceId::new(Kind::Namespace, "", stack))
        .await?
        .unwrap_or_default();
    let text = Header::of(&namespace).annotation(ADOPTED).unwrap_or("[]");
    serde_json::from_str(text)
        .with_context(|| format!("the annotation {ADOPTED} of namespace {stack} is damaged: remove it"))
}

async fn annotate(ctx: &Context, stack: &str, key: &str, value: Value) -> anyhow::Result<()> {
    let patch = json!({"metadata": {"annotations": {key: value}}});
    live::merge(ctx, &ResourceId::new(Kind::Namespace, "", stack), "", patch)
        .await
        .map(drop)
}
