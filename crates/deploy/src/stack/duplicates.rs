//! Refuses a second copy of a service on the data of the first, as when a project is deployed under another name.

use std::{collections::BTreeSet, path::Path};

use anyhow::bail;
use skep_api::{
    Kind,
    stack::{SERVICE, STACK},
};
use skep_client::errors::if_permitted;

use super::{
    deploy::Deploy,
    inventory::{self, Item, WORKLOADS, items, text},
};

/// These hold no data of a service.
const SYSTEM_PATHS: [&str; 8] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/lib/modules",
    "/proc",
    "/run",
    "/sys",
    "/var/run",
];

impl Deploy<'_> {
    /// Services of different names may share a path, and a stack keeps the paths that it has.
    pub(super) async fn check_duplicates(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<()> {
        let new =
            &BTreeSet::from_iter(wanted.iter().flat_map(writers)) - &live.iter().flat_map(writers).collect();
        if new.is_empty() || self.options.shares_paths {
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
                     stack; run `skep stack deploy {other}` to update the first, or pass --share-paths",
                    self.stack,
                    other = other.id.namespace
                );
            }
        }
        Ok(())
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
                .all(|pod| !["", here].contains(&text(&pod.object["spec"]["nodeName"]))))
    }
}

/// The services of a workload, with each path of the machine that they may write to.
fn writers(workload: &Item) -> impl Iterator<Item = (&str, &str)> {
    let pod = &workload.object["spec"]["template"]["spec"];
    items(&pod["containers"]).flat_map(move |container| {
        let mounts = items(&container["volumeMounts"]).filter(|mount| mount["readOnly"] != true);
        mounts.filter_map(move |mount| {
            let volume = items(&pod["volumes"]).find(|volume| volume["name"] == mount["name"])?;
            let path = volume["hostPath"]["path"].as_str()?;
            let is_data = !SYSTEM_PATHS
                .iter()
                .any(|system| Path::new(path).starts_with(system));
            is_data.then_some((text(&container["name"]), path))
        })
    })
}
