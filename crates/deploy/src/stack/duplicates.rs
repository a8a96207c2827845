//! Refuses a second copy of a service on the data of the first, as when a project is deployed under another name.

use std::collections::BTreeSet;

use anyhow::bail;
use serde_json::json;
use skep_api::marks::SHARE_PATHS;
use skep_api::{
    Application, Kind, Pod,
    stack::{SERVICE, STACK},
};
use skep_client::{ResourceId, errors::if_permitted, live};
use skep_deploy_plan::Data;

use super::{
    deploy::Deploy,
    inventory::{self, Item, WORKLOADS},
};
use crate::app::Record;

impl Deploy<'_> {
    /// Services of different names may share a path, and a stack keeps the paths that it has.
    pub(super) async fn check_duplicates(
        &self,
        app: &Application,
        wanted: &[Item],
        live: &[Item],
    ) -> anyhow::Result<()> {
        let new =
            &BTreeSet::from_iter(wanted.iter().flat_map(writers)) - &live.iter().flat_map(writers).collect();
        let is_allowed = app
            .metadata
            .annotations
            .get(SHARE_PATHS)
            .is_some_and(|value| value == "true");
        if new.is_empty() || is_allowed || self.options.shares_paths {
            return Ok(());
        }
        let others = inventory::list(
            self.ctx,
            &WORKLOADS,
            "",
            &format!("{SERVICE},{STACK}!={}", self.stack),
        )
        .await;
        for other in if_permitted(others)?.unwrap_or_default() {
            if let Some((service, path)) = writers(&other).find(|writer| new.contains(writer))
                && !self.runs_elsewhere(&other).await?
            {
                bail!(
                    "service {service} of the stack {other} writes to {path} already, and nothing was changed: `{}` is the name of a second \
                     stack; run `skep stack up -p {other}` to update the first, or pass --share-paths; for a pull or a rollback, \
                     give the application the annotation {SHARE_PATHS}=true",
                    self.stack,
                    other = other.id.namespace
                );
            }
        }
        Ok(())
    }

    /// Keeps `--share-paths` for the later releases.
    pub(super) async fn remember_sharing(&self, record: &Record<'_>) -> anyhow::Result<()> {
        if !self.options.shares_paths || !record.exists() {
            return Ok(());
        }
        let meta = &record.app().metadata;
        let id = ResourceId::new(Kind::Application, &meta.namespace, &meta.name);
        let patch = json!({"metadata": {"annotations": {SHARE_PATHS: "true"}}});
        if_permitted(live::merge(self.ctx, &id, "", patch).await).map(drop)
    }

    /// True if the same path is known to be on another machine.
    async fn runs_elsewhere(&self, workload: &Item) -> anyhow::Result<bool> {
        let Some(here) = &self.survey.site.node else {
            return Ok(false);
        };
        let selector = format!("{SERVICE}={}", workload.label(SERVICE).unwrap_or_default());
        let pods = inventory::list(self.ctx, &[Kind::Pod], &workload.id.namespace, &selector).await?;
        Ok(!pods.is_empty()
            && pods
                .iter()
                .filter_map(Item::get::<Pod>)
                .all(|pod| !["", here].contains(&pod.spec.node_name.as_str())))
    }
}

/// The services of a workload, with each path of the machine that they may write to.
fn writers(workload: &Item) -> impl Iterator<Item = (&str, &str)> {
    workload.containers().iter().flat_map(move |container| {
        let mounts = container.volume_mounts.iter().filter(|mount| !mount.read_only);
        mounts.filter_map(move |mount| {
            let volume = workload
                .template()?
                .spec
                .volumes
                .iter()
                .find(|volume| volume.name == mount.name)?;
            let path = volume.host_path.as_ref()?.path.as_str();
            let is_data = !Data::is_system_path(path);
            is_data.then_some((container.name.as_str(), path))
        })
    })
}
