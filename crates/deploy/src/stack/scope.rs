//! Deployments that concern only some services, as `docker compose up SERVICE` does.

use std::collections::BTreeSet;

use anyhow::ensure;
use skep_api::stack::{SERVICE, StartCondition};
use skep_deploy_plan::stack::{Scope, is_used_by, run_state::is_stopped, unwanted};

use super::{
    deploy::Deploy,
    inventory::{self, Item, WORKLOADS},
};
use crate::app;

/// Removes the objects of the untouched services.
///
/// # Errors
/// If the others' pods would wait for one of them for ever.
pub(super) fn narrow(scope: &Scope, wanted: &mut Vec<Item>, live: &[Item]) -> anyhow::Result<()> {
    let left = wanted.iter().filter(|item| scope.leaves(item));
    let left = BTreeSet::from_iter(left.map(|item| item.id.name.clone()));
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
    deploy: &Deploy<'_>,
    wanted: &[Item],
    live: &[Item],
) -> anyhow::Result<Vec<Item>> {
    let left =
        Vec::from_iter(unwanted(deploy.stack, wanted, live).filter(|old| deploy.survey.scope.leaves(old)));
    if left.is_empty() {
        return Ok(Vec::new());
    }
    let last = app::stack_content(deploy.ctx, deploy.stack)
        .await?
        .unwrap_or_default();
    let mut items = inventory::items(last.manifests)?;
    items.retain(|item| {
        let is_used = !item.id.kind.namespaced() || left.iter().any(|workload| is_used_by(item, workload));
        is_used && wanted.iter().all(|new| new.id != item.id)
    });
    Ok(items)
}
