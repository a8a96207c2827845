//! Asks the scheduler whether a stack's pods would find nodes, before an adoption stops the project.

use anyhow::ensure;
use serde_json::{Value, json};
use skep_api::{Kind, well_known::SELECTED_NODE};
use skep_proto::{PlanResponse, PlannedPlacement};

use super::{
    deploy::Deploy,
    inventory::{Item, WORKLOADS},
};
use crate::{plan, untyped::items};

impl Deploy<'_> {
    /// Fails if no pod of a new workload fits on a node; a dry run warns.
    pub(super) async fn check_placement(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<()> {
        if self.survey.running().is_empty() || !(self.options.adopt || self.options.dry_run) {
            return Ok(());
        }
        let is_new = |item: &&Item| item.is_any(&WORKLOADS) && live.iter().all(|old| old.id != item.id);
        let workloads = Vec::from_iter(wanted.iter().filter(is_new));
        let namespace = wanted.iter().take(1).map(|item| item.object.clone());
        let trials = workloads
            .iter()
            .map(|item| trial(&item.object, |claim| self.node_of(claim, wanted)));
        let plan = plan::request(self.ctx, namespace.chain(trials).collect()).await?;
        for workload in workloads {
            if let Some(why) = self.obstacle(&plan, workload) {
                let problem = format!("no node can run service {}: {why}", workload.id.name);
                ensure!(self.options.dry_run, "the project keeps running, as {problem}");
                self.ctx.warn(problem);
            }
        }
        Ok(())
    }

    fn node_of(&self, claim: &str, wanted: &[Item]) -> Option<String> {
        let known = self
            .survey
            .site
            .claims
            .get(claim)
            .and_then(|claim| claim.node.clone());
        let new = wanted
            .iter()
            .find(|item| item.id.kind == Kind::PersistentVolumeClaim && item.id.name == claim);
        known.or_else(|| new?.annotation(SELECTED_NODE).map(str::to_owned))
    }

    fn obstacle<'a>(&self, plan: &'a PlanResponse, workload: &Item) -> Option<&'a str> {
        let id = &workload.id;
        let is_own = |pods: &&PlannedPlacement| {
            pods.owner
                .as_ref()
                .is_some_and(|owner| owner.namespace == self.stack && owner.name == id.name)
        };
        let own = Vec::from_iter(plan.placements.iter().filter(is_own));
        if own.iter().any(|pods| !pods.node.is_empty()) {
            return None;
        }
        // A DaemonSet creates no pod for a node that does not fit.
        let is_nowhere = id.kind == Kind::DaemonSet
            && own.is_empty()
            && plan::check(plan).is_ok()
            && self
                .survey
                .running()
                .iter()
                .any(|former| former.service == id.name);
        own.into_iter()
            .map(|pods| pods.why.as_str())
            .find(|why| !why.is_empty())
            .or(is_nowhere.then_some("it is global, and would get no pod"))
    }
}

/// A plan neither runs dependencies nor provisions volumes. So this workload has no gates, and an affinity in place of its claims.
fn trial(workload: &Value, node_of: impl Fn(&str) -> Option<String>) -> Value {
    let mut workload = workload.clone();
    let templates = remove(&mut workload["spec"], "volumeClaimTemplates");
    let pod = &mut workload["spec"]["template"]["spec"];
    remove(pod, "schedulingGates");
    let node = items(&pod["volumes"])
        .find_map(|volume| node_of(volume["persistentVolumeClaim"]["claimName"].as_str()?));
    let names = items(&pod["volumes"]).chain(items(&templates).map(|claim| &claim["metadata"]));
    let volumes: Value = names
        .map(|volume| json!({"name": volume["name"], "emptyDir": {}}))
        .collect();
    pod["volumes"] = volumes;
    if let Some(node) = node {
        let required = &mut pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let mut terms = Vec::from_iter(items(&required["nodeSelectorTerms"]).cloned());
        if terms.is_empty() {
            terms.push(json!({}));
        }
        for term in &mut terms {
            let pin = json!({"key": "metadata.name", "operator": "In", "values": [node]});
            let fields: Value = items(&term["matchFields"]).cloned().chain([pin]).collect();
            term["matchFields"] = fields;
        }
        required["nodeSelectorTerms"] = terms.into();
    }
    workload
}

fn remove(object: &mut Value, field: &str) -> Value {
    object
        .as_object_mut()
        .and_then(|fields| fields.remove(field))
        .unwrap_or_default()
}
