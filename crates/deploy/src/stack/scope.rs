//! Deployments that concern only some services, as `docker compose up SERVICE` does.

use std::collections::BTreeSet;

use anyhow::ensure;
use serde_json::Value;
use skep_api::stack::{SERVICE, StartCondition};
use skep_client::Context;

use super::{
    inventory::{Item, WORKLOADS},
    plan,
    run_state::is_stopped,
};
use crate::app;

/// The services that a deployment treats in a special way, by the names of their containers.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    /// They stay as they are, deployed or not, and are no orphans.
    pub untouched: BTreeSet<String>,
    /// Their pods are replaced, also if nothing has changed.
    pub recreated: BTreeSet<String>,
    /// As under Compose, no service is replaced unless its new image is there.
    pub requires_images: bool,
}

impl Scope {
    /// True for a workload that runs only untouched services.
    pub(super) fn leaves(&self, item: &Item) -> bool {
        item.is_any(&WORKLOADS)
            && item
                .containers()
                .iter()
                .all(|container| self.untouched.contains(&container.name))
    }

    /// Removes the objects of the untouched services.
    ///
    /// # Errors
    /// If the others' pods would wait for one of them for ever.
    pub(super) fn narrow(&self, wanted: &mut Vec<Item>, live: &[Item]) -> anyhow::Result<()> {
        let left = BTreeSet::from_iter(
            wanted
                .iter()
                .filter(|item| self.leaves(item))
                .map(|item| item.id.name.clone()),
        );
        wanted.retain(|item| item.label(SERVICE).is_none_or(|service| !left.contains(service)));
        let gates = wanted
            .iter()
            .filter_map(Item::template)
            .flat_map(|template| &template.spec.scheduling_gates);
        for (_, service) in gates.filter_map(|gate| StartCondition::of_gate(&gate.name)) {
            let runs = |old: &Item| old.is_any(&WORKLOADS) && old.id.name == service && !is_stopped(old);
            ensure!(
                !left.contains(service) || live.iter().any(runs),
                "--no-deps: new pods wait for their dependency {service}, which does not run: leave the flag out"
            );
        }
        Ok(())
    }

    /// The objects of the last release that the untouched services go on with. The new release has them too, so that a rollback
    /// to it removes no service.
    pub(super) async fn carried(
        &self,
        ctx: &Context,
        stack: &str,
        wanted: &[Item],
        live: &[Item],
    ) -> anyhow::Result<Vec<Item>> {
        let left = Vec::from_iter(
            plan::orphans(stack, wanted, live)
                .into_iter()
                .filter(|old| self.leaves(old)),
        );
        if left.is_empty() {
            return Ok(Vec::new());
        }
        let manifests: Vec<Value> = app::stack_content(ctx, stack)
            .await?
            .unwrap_or_default()
            .manifests;
        let mut items: Vec<Item> = manifests.into_iter().map(Item::new).collect::<Result<_, _>>()?;
        let uses = |workload: &Item, item: &Item| match item.label(SERVICE) {
            Some(service) => service == workload.id.name,
            None => {
                !item.id.kind.namespaced()
                    || workload.mentions(&item.id.name)
                    || plan::selects(item, workload)
            }
        };
        items.retain(|item| {
            wanted.iter().all(|new| new.id != item.id) && left.iter().any(|workload| uses(workload, item))
        });
        Ok(items)
    }
}
