//! Moves a stack to another node: stops it, copies its paths and volumes, and starts it there. The old data stays where it is.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::json;
use skep_api::{
    Kind, StorageDriver,
    marks::ADOPTED,
    stack::{DIRECTORY, DOCKER_VOLUME, STACK},
};
use skep_client::{
    Context, Header, ResourceId, live, reads,
    writes::{self, delete_if_present, deletion, write_options},
};
use skep_deploy_plan::stack::relocation::{MovedClaim, Relocation};
use skep_proto::{ExistingFiles, Validation, VolumeContent};

use super::{
    Services,
    inventory::{self, WORKLOADS},
    pinning::provide_on,
    run_state::is_stopped,
};
use crate::{
    app,
    volume::{self, Target, paths::NodePath},
};

/// How [`relocate`] works.
#[derive(Clone, Debug)]
pub struct MoveOptions {
    /// The node that gets the stack.
    pub node: String,
    /// For a path that has files there already.
    pub existing: ExistingFiles,
    /// Only prints what would be moved.
    pub dry_run: bool,
    /// For the services to stop, and to start; zero for no limit.
    pub timeout: Duration,
}

struct Move<'a> {
    ctx: &'a Context,
    stack: &'a str,
    options: &'a MoveOptions,
}

/// Moves all data of a stack that is not on the node yet. It can be repeated after an interruption.
///
/// # Errors
/// If the node cannot take the data, or the services do not come up there.
pub async fn relocate(ctx: &Context, stack: &str, options: &MoveOptions) -> anyhow::Result<()> {
    let node = &options.node;
    let services = Services::read(ctx, stack).await?;
    volume::check_node(ctx, node).await?;
    let mut objects = inventory::of_stack(ctx, &WORKLOADS, stack).await?;
    let storage = [
        Kind::PersistentVolumeClaim,
        Kind::PersistentVolume,
        Kind::StorageClass,
    ];
    let storage = inventory::list(ctx, &storage, stack, "").await?.into_iter();
    let storage = Vec::from_iter(storage.filter(|item| {
        !item.id.kind.namespaced()
            || item.is_in(stack)
            || objects.iter().any(|workload| workload.mentions(&item.id.name))
    }));
    objects.extend(storage);
    let relocation = Relocation::to(node, &objects)?;
    if relocation.claims.is_empty() {
        return ctx.print(&format!(
            "stack {stack} has no data on another node than {node}\n"
        ));
    }
    let moving = Move { ctx, stack, options };
    let paths = moving.due_paths(&relocation).await?;
    let running = services
        .all
        .iter()
        .filter(|service| !is_stopped(&service.workload) && !service.has_completed());
    let running = Vec::from_iter(running.map(|service| service.name().to_owned()));
    provide_on(&services, node, options.dry_run).await?;
    if options.dry_run {
        return moving.print_plan(&running, &paths, &relocation);
    }
    if !running.is_empty() {
        services.stop(&running, Some(options.timeout)).await?;
    }
    Box::pin(moving.copy(&paths, &relocation)).await.with_context(|| {
        format!("stack {stack} is stopped, and its old data is whole: repeat the command with --replace, and then run `skep stack start {stack}`")
    })?;
    if running.is_empty() {
        ctx.note(format_args!(
            "It was stopped before: `skep stack start {stack}` starts it."
        ));
    } else {
        Services::read(ctx, stack)
            .await?
            .start(&running, Some(options.timeout))
            .await?;
    }
    ctx.print(&format!(
        "stack {stack} is on node {node}; its old data stays on the former node\n"
    ))
}

impl Move<'_> {
    fn at<'p>(&'p self, node: &'p str, path: &'p str) -> NodePath<'p> {
        NodePath {
            namespace: self.stack,
            node,
            path,
        }
    }

    /// The paths to copy, with the project's own files where the node lacks them.
    async fn due_paths(&self, relocation: &Relocation) -> anyhow::Result<Vec<(String, String)>> {
        let Self { ctx, options, .. } = *self;
        let node = &options.node;
        let mut files = self.project_files().await?;
        files.retain(|(from, path)| from != node && !relocation.covers(from, path));
        let mounted = relocation.paths.iter().map(|place| (place, options.existing));
        let mut due = Vec::new();
        for ((from, path), existing) in mounted.chain(files.iter().map(|place| (place, ExistingFiles::Keep)))
        {
            let (content, mounts) = self.at(from, path).inspect(ctx).await?;
            if matches!(content, VolumeContent::Missing | VolumeContent::Special) {
                continue;
            }
            ensure!(
                mounts.is_empty(),
                "{path} has other file systems mounted inside, which a copy would lack, and nothing was changed: {}",
                mounts.join(", ")
            );
            let (there, _) = self.at(node, path).inspect(ctx).await?;
            let is_taken = matches!(there, VolumeContent::Files | VolumeContent::Special);
            ensure!(
                !is_taken || existing != ExistingFiles::Refuse,
                "node {node} has files at {path} already, and nothing was changed: --replace sets them aside, as after an interrupted move, and --keep-existing goes on with them"
            );
            if !is_taken || existing == ExistingFiles::SetAside {
                due.push((from.clone(), path.clone()));
            }
        }
        Ok(due)
    }

    /// The node and the path of the directory that the stack mounts.
    async fn directory(&self) -> anyhow::Result<Option<(String, String)>> {
        let namespace = reads::get(self.ctx, &self.namespace()).await?;
        let recorded = Header::of(&namespace)
            .annotation(DIRECTORY)
            .and_then(|text| text.split_once(':'));
        Ok(recorded.map(|(node, path)| (node.to_owned(), path.to_owned())))
    }

    fn namespace(&self) -> ResourceId {
        ResourceId::new(Kind::Namespace, "", self.stack)
    }

    /// The Compose files and their side files, so that `up` works on the new node.
    async fn project_files(&self) -> anyhow::Result<Vec<(String, String)>> {
        let project = app::stack_content(self.ctx, self.stack)
            .await?
            .and_then(|content| content.project);
        let Some((project, (node, directory))) = project.zip(self.directory().await?) else {
            return Ok(Vec::new());
        };
        let inside = project
            .files
            .keys()
            .filter(|path| path.split('/').all(|part| !["", ".."].contains(&part)));
        Ok(inside
            .map(|path| (node.clone(), format!("{directory}/{path}")))
            .collect())
    }

    fn print_plan(
        &self,
        running: &[String],
        paths: &[(String, String)],
        relocation: &Relocation,
    ) -> anyhow::Result<()> {
        let node = &self.options.node;
        let stops = running
            .iter()
            .map(|name| format!("service {name} stopped, and started again"));
        let paths = paths
            .iter()
            .map(|(from, path)| format!("{path} copied from {from} to {node}"));
        let claims = relocation.claims.iter().filter(|claim| !claim.is_home);
        let mut lines = stops
            .chain(paths)
            .chain(claims.map(|claim| format!("volume {} copied to {node}", claim.name)));
        lines.try_for_each(|line| self.ctx.print(&format!("{line} (dry run)\n")))
    }

    async fn copy(&self, paths: &[(String, String)], relocation: &Relocation) -> anyhow::Result<()> {
        let Self { ctx, stack, options } = *self;
        let node = &options.node;
        for (from, path) in paths {
            self.at(from, path).copy_to(ctx, node, options.existing).await?;
            ctx.print(&format!("{path} copied from {from} to {node}\n"))?;
        }
        // The containers that an adoption has stopped would start on the old data.
        let directory = self.directory().await?.map(|(_, path)| format!("{node}:{path}"));
        let patch = json!({"metadata": {"annotations": {DIRECTORY: directory, ADOPTED: null}}});
        live::merge(ctx, &self.namespace(), "", patch).await?;
        let target = Target {
            node: Some(node.clone()),
            ..Target::default()
        };
        for MovedClaim {
            name,
            is_home,
            is_dockers,
        } in &relocation.claims
        {
            let id = ResourceId::new(Kind::PersistentVolumeClaim, stack, name);
            if *is_dockers {
                self.leave_docker(&id).await?;
            }
            volume::move_data(ctx, &id, &target).await?;
            if !is_home {
                ctx.print(&format!("volume {name} copied to {node}\n"))?;
            }
        }
        Ok(())
    }

    /// Gives a claim the class that the stack's next deployment would create for it. A class cannot be changed.
    async fn leave_docker(&self, claim: &ResourceId) -> anyhow::Result<()> {
        let Self { ctx, stack, .. } = *self;
        live::merge(
            ctx,
            claim,
            "",
            json!({"metadata": {"annotations": {DOCKER_VOLUME: null}}}),
        )
        .await?;
        let kind = Kind::StorageClass;
        let class = ResourceId::new(kind, "", format!("{stack}.{}", claim.name));
        delete_if_present(ctx, deletion(&class)).await?;
        let document = json!({
            "apiVersion": kind.api_version(),
            "kind": kind.as_str(),
            "metadata": {"name": class.name, "labels": {STACK: stack}},
            "provisioner": StorageDriver::Local.name(),
            "parameters": {"limit": "none"},
        });
        writes::create(ctx, document, write_options(Validation::Strict, false))
            .await
            .map(drop)
    }
}
