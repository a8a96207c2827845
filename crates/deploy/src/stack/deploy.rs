//! Applies a stack's objects, and prunes those that it no longer has.

use futures::{StreamExt, TryStreamExt, stream};
use skep_api::{Kind, convert::struct_from_value, stack::SERVICE};
use skep_client::{
    Context, ResourceId,
    errors::about,
    reads,
    writes::{Written, write_options},
};
use skep_deploy_compose::{Stack, Upload};
use skep_proto::{ApplyRequest, Validation, WriteResponse, WriteResult};

use super::{
    Survey, ingresses,
    inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS},
    options::DeployOptions,
    plan::{self, Step},
    ports, run_state, running,
    status::{self, Service},
};

/// The most requests in flight.
const CONCURRENCY: usize = 16;

pub(super) struct Deploy<'a> {
    pub options: DeployOptions,
    pub ctx: &'a Context,
    pub stack: &'a str,
    pub survey: &'a Survey,
}

impl Deploy<'_> {
    pub(super) async fn fill_claims(
        &self,
        converted: &Stack,
        upload: impl AsyncFn(&Upload) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        if converted.mounts_directory && !self.options.dry_run {
            self.survey.note_directory(self.ctx, self.stack).await?;
        }
        for files in &converted.uploads {
            if !self.options.dry_run {
                upload(files).await?;
            }
            self.options.report(
                self.ctx,
                &format!("{} copied into claim {}", files.source, files.claim),
            )?;
        }
        Ok(())
    }

    /// All objects that the stack may meet, once an earlier removal of it is complete.
    pub(super) async fn live(&self, wanted: &[Item]) -> anyhow::Result<Vec<Item>> {
        let namespace = reads::find(self.ctx, &ResourceId::new(Kind::Namespace, "", self.stack)).await?;
        let mut namespace = namespace.map(Item::new).transpose()?;
        if let Some(old) = namespace.take_if(|namespace| namespace.is_deleting()) {
            old.gone(self.ctx).await?;
        }
        // A stack without cluster-wide objects needs no rights outside its namespace.
        let mut kinds = [&WORKLOADS[..], &NETWORK, &CONTENT, &STORAGE].concat();
        kinds.retain(|kind| kind.namespaced() || wanted.iter().any(|item| item.id.kind == *kind));
        let live = inventory::list(self.ctx, &kinds, self.stack, "").await?;
        let definitions = inventory::network_definitions(self.ctx, self.stack, "").await?;
        Ok(namespace.into_iter().chain(live).chain(definitions).collect())
    }

    /// Apart from the namespace, nothing is written until the server has accepted a dry run. Replacements cannot be tried
    /// while the old objects exist. `begin` runs before the first write.
    pub(super) async fn apply_all(
        &self,
        wanted: &[Item],
        live: &[Item],
        begin: impl AsyncFnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let steps = wanted
            .iter()
            .map(|item| Ok((item, plan::step(self.stack, item, live)?)));
        let steps: Vec<_> = steps.collect::<anyhow::Result<_>>()?;
        if self.options.dry_run {
            if self.survey.running().is_empty() {
                ports::warn(self.ctx, &self.survey.site, wanted, live);
            }
            return self.predict_all(&steps, live).await;
        }
        let (namespace, steps) = steps.split_at(1);
        self.execute_all(namespace, 1).await?;
        let applied = steps.iter().filter(|(_, step)| matches!(step, Step::Apply));
        let trials = stream::iter(applied).map(|(item, _)| self.apply(item, true));
        trials
            .buffered(CONCURRENCY)
            .map_ok(drop)
            .try_collect::<()>()
            .await?;
        begin().await?;
        if self.options.adopt {
            self.survey.adopt(self.ctx, self.stack).await?;
        }
        ports::warn(self.ctx, &self.survey.site, wanted, live);
        // Policies are in place before pods exist, and a Job is replaced before its dependents look at it.
        let (others, workloads) = steps.split_at(steps.partition_point(|(item, _)| !item.is_any(&WORKLOADS)));
        let (cluster_wide, others) =
            others.split_at(others.partition_point(|(item, _)| !item.id.kind.namespaced()));
        self.execute_all(cluster_wide, CONCURRENCY).await?;
        self.execute_all(others, CONCURRENCY).await?;
        self.execute_all(workloads, 1).await
    }

    async fn predict_all(&self, steps: &[(&Item, Step<'_>)], live: &[Item]) -> anyhow::Result<()> {
        let mut results = stream::iter(steps)
            .map(|(item, step)| async move { (item, self.predict(item, step, live).await) })
            .buffered(CONCURRENCY);
        while let Some((item, result)) = results.next().await {
            self.report(item, result?)?;
        }
        Ok(())
    }

    async fn predict(&self, item: &Item, step: &Step<'_>, live: &[Item]) -> anyhow::Result<&'static str> {
        let has_namespace = live.iter().any(|old| old.id.kind == Kind::Namespace);
        match step {
            Step::Keep => Ok("unchanged"),
            Step::Replace(_) => Ok("replaced"),
            // The server tries nothing in a namespace that does not exist.
            Step::Apply if item.id.kind.namespaced() && !has_namespace => Ok("created"),
            Step::Apply => {
                let written = Written::from_response(self.ctx, self.apply(item, true).await?);
                Ok(outcome(&written, live.iter().find(|old| old.id == item.id)))
            }
        }
    }

    async fn execute_all(&self, steps: &[(&Item, Step<'_>)], concurrency: usize) -> anyhow::Result<()> {
        let mut results = stream::iter(steps)
            .map(|(item, step)| async move { (item, self.execute(item, step).await) })
            .buffered(concurrency);
        while let Some((item, result)) = results.next().await {
            self.report(item, result?)?;
        }
        Ok(())
    }

    async fn execute(&self, item: &Item, step: &Step<'_>) -> anyhow::Result<&'static str> {
        match step {
            Step::Apply => {}
            Step::Keep => return Ok("unchanged"),
            Step::Replace(old) => {
                old.delete(self.ctx).await?;
                old.gone(self.ctx).await?;
            }
        }
        let written = Written::from_response(self.ctx, self.apply(item, false).await?);
        Ok(match step {
            Step::Replace(_) => "replaced",
            _ => outcome(&written, None),
        })
    }

    async fn apply(&self, item: &Item, dry_run: bool) -> anyhow::Result<WriteResponse> {
        let request = ApplyRequest {
            object: struct_from_value(item.object.clone()),
            options: Some(write_options(Validation::Strict, dry_run)),
            ..Default::default()
        };
        let response = self.ctx.client().await?.apply(request).await;
        Ok(response
            .map_err(|status| about(&item.id.to_string(), status))?
            .into_inner())
    }

    /// The services whose workloads will be changed in place, as they are before that: what ends later has just run.
    pub(super) async fn staying(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<Vec<Service>> {
        if !live
            .iter()
            .any(|old| old.is_in(self.stack) && old.is_any(&WORKLOADS))
        {
            return Ok(Vec::new());
        }
        let stays = |item: &&Item| matches!(plan::step(self.stack, item, live), Ok(Step::Apply));
        let ids: Vec<&ResourceId> = wanted.iter().filter(stays).map(|item| &item.id).collect();
        let mut services = status::read(self.ctx, self.stack).await?;
        services.retain(|service| {
            ids.contains(&&service.workload.id) && service.name() == service.workload.id.name
        });
        Ok(services)
    }

    /// Starts the services that are stopped or have ended, as `docker compose up` does.
    pub(super) async fn start(&self, wanted: &[Item], services: &[Service]) -> anyhow::Result<()> {
        if !self.options.dry_run {
            running::replace_ended_pods(self.ctx, self.stack, &Vec::from_iter(services)).await?;
        }
        for Service { workload, .. } in services.iter().filter(|service| running::is_idle(service)) {
            if run_state::is_stopped(workload) && !self.options.dry_run {
                let new = wanted.iter().find(|item| item.id == workload.id);
                running::resume(self.ctx, workload, new.and_then(run_state::replicas)).await?;
            }
            self.report(workload, "started")?;
        }
        Ok(())
    }

    /// `--force-recreate`: replaces the pods that the deployment has left running.
    pub(super) async fn recreate(&self, services: &[Service]) -> anyhow::Result<()> {
        let recreated = &self.survey.scope.recreated;
        for Service { workload, .. } in services.iter().filter(|service| !running::is_idle(service)) {
            if workload
                .containers()
                .iter()
                .all(|container| !recreated.contains(&container.name))
            {
                continue;
            }
            let applied = reads::find(self.ctx, &workload.id)
                .await?
                .map(Item::new)
                .transpose()?;
            match applied.filter(|applied| applied.template() == workload.template()) {
                None => continue,
                Some(_) if self.options.dry_run => {}
                Some(applied) => running::replace_pods(self.ctx, &applied).await?,
            }
            self.report(workload, "restarted")?;
        }
        Ok(())
    }

    pub(super) async fn prune(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<()> {
        let scope = &self.survey.scope;
        let orphans = plan::orphans(self.stack, wanted, live);
        let (pruned, kept): (Vec<&Item>, Vec<&Item>) = orphans
            .into_iter()
            .partition(|orphan| self.options.prune && !scope.leaves(orphan) || orphan.is_deleting());
        for orphan in kept.iter().filter(|orphan| !scope.leaves(orphan)) {
            self.ctx.warn(format_args!(
                "service {} is not in the files, and keeps running: --prune removes it",
                orphan.id.name
            ));
        }
        for orphan in &pruned {
            self.delete(orphan).await?;
        }
        // Pods keep their policies until they have ended.
        for orphan in pruned.iter().filter(|_| !self.options.dry_run) {
            orphan.gone(self.ctx).await?;
        }
        let unused = plan::unused_network(self.stack, wanted, live, &kept);
        for item in &unused {
            self.delete(item).await?;
        }
        ingresses::warn(self.ctx, self.stack, (wanted, &unused), live).await
    }

    /// Deletes the old secrets and configs that no pod, workload or stored revision names any more.
    pub(super) async fn collect_content(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<()> {
        let old: Vec<&Item> = plan::unwanted(self.stack, wanted, live)
            .filter(|item| item.is_any(&CONTENT))
            .collect();
        if old.is_empty() {
            return Ok(());
        }
        let kinds = [
            WORKLOADS,
            [
                Kind::Pod,
                Kind::ReplicaSet,
                Kind::ControllerRevision,
                Kind::CronJob,
            ],
        ]
        .concat();
        let mut users = inventory::list(self.ctx, &kinds, self.stack, "").await?;
        if self.options.dry_run {
            let mut ended = plan::ended(self.stack, wanted, live, self.options.prune);
            ended.retain(|service| !self.survey.scope.untouched.contains(*service));
            users.retain(|user| {
                user.label(SERVICE)
                    .is_none_or(|service| !ended.contains(&service))
            });
        }
        for item in old {
            if !users.iter().any(|user| user.mentions(&item.id.name)) {
                self.delete(item).await?;
            }
        }
        Ok(())
    }

    async fn delete(&self, item: &Item) -> anyhow::Result<()> {
        if !self.options.dry_run {
            item.delete(self.ctx).await?;
        }
        self.report(item, "deleted")
    }

    fn report(&self, item: &Item, word: &str) -> anyhow::Result<()> {
        self.options.report(self.ctx, &format!("{} {word}", item.id))
    }
}

/// The effect of a write; with the `old` object, also whether pods are replaced.
fn outcome(written: &Written, old: Option<&Item>) -> &'static str {
    let rolls = old.is_some_and(|old| old.object["spec"]["template"] != written.object["spec"]["template"]);
    match written.result {
        WriteResult::Created => "created",
        WriteResult::Unchanged => "unchanged",
        _ if rolls => "configured, restarts",
        WriteResult::Configured | WriteResult::Unspecified => "configured",
    }
}
