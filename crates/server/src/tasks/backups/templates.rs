//! Tries the pods of the templates that name paths of nodes. Admission policies and webhooks judge pods, and have never seen these.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::json;
use skep_access::Caller;
use skep_api::{Kind, Object, ObjectKey, OperationType, Pod, Resource};
use skep_state::State;
use skep_volume_backup::inventory::Inventory;

use crate::{
    dynamic_admission::{Request, policies, webhooks},
    failure::Failure,
    write::{self, Writer},
};

/// Why the paths of a workload's template do not count.
pub(super) struct Refusal {
    pub namespace: String,
    pub message: String,
    /// False if a webhook has not answered: the paths may well be data.
    pub is_final: bool,
}

/// The workloads whose pods would be refused, or would lose a path, by their uids.
pub(super) async fn refused(writer: &Arc<Writer>, state: &State) -> BTreeMap<String, Refusal> {
    let mut refused = BTreeMap::new();
    if !are_pods_reviewed(state) {
        return refused;
    }
    let objects = Inventory::KINDS
        .into_iter()
        .flat_map(|kind| state.objects(kind, None));
    let objects = Vec::from_iter(objects.map(AsRef::as_ref));
    let all = Inventory::of(&objects);
    let of_pods = Inventory::distrusting(&objects, |_| true).paths;
    // The pods of a running service have passed admission with the same paths.
    let added = Vec::from_iter(
        all.paths
            .iter()
            .filter(|(path, used)| of_pods.get(path) != Some(used)),
    );
    for workload in all.templates.iter().copied() {
        let adds_path = |pod: &Pod| {
            let mut own = added
                .iter()
                .filter(|(path, _)| path.namespace == pod.metadata.namespace);
            own.any(|(path, _)| pod.spec.data_paths().any(|found| found.path == path.path))
        };
        let Some(pod) = pod_of(workload).filter(adds_path) else {
            continue;
        };
        let caller = Caller::controller_of(workload.kind().as_str());
        let (why, is_final) = match Box::pin(write::admit_pod(writer, &caller, &pod, true)).await {
            Ok(admitted) if paths(&admitted) == paths(&pod) => continue,
            Ok(_) => ("a webhook or policy changes them".to_owned(), true),
            Err(failure) => {
                let is_final = !matches!(
                    failure,
                    Failure::Webhook { code: 500.., .. } | Failure::Unavailable(_)
                );
                (tonic::Status::from(failure).message().to_owned(), is_final)
            }
        };
        let message = format!(
            "the paths in the template of {} {}: its pod is not admitted with them: {why}",
            workload.kind().singular(),
            workload.key()
        );
        let refusal = Refusal {
            namespace: workload.meta().namespace.clone(),
            message,
            is_final,
        };
        refused.insert(workload.meta().uid.clone(), refusal);
    }
    refused
}

fn are_pods_reviewed(state: &State) -> bool {
    let caller = Caller::controller_of(Kind::ReplicaSet.as_str());
    let any = ObjectKey::cluster("");
    let request = Request::new(OperationType::Create, Kind::Pod, &any, &caller.user);
    !policies::selections(state, &request).is_empty()
        || webhooks::hooks(state, &request)
            .iter()
            .any(|hooks| !hooks.is_empty())
}

fn paths(pod: &Pod) -> Vec<(String, bool)> {
    Vec::from_iter(pod.spec.data_paths().map(|found| (found.path, found.is_written)))
}

/// A pod as the workload's controller would create it, without an owner.
fn pod_of(workload: &Object) -> Option<Pod> {
    let (template, _) = workload.pod_template()?;
    let meta = workload.meta();
    let mut spec = json!(template.spec);
    if let (Object::StatefulSet(set), Some(volumes)) = (workload, spec["volumes"].as_array_mut()) {
        for claim in &set.spec.volume_claim_templates {
            let name = &claim.metadata.name;
            volumes.retain(|volume| volume["name"] != *name);
            volumes.push(json!({ "name": name, "persistentVolumeClaim": { "claimName": format!("{name}-{}-0", meta.name) } }));
        }
    }
    let metadata = json!({
        "name": meta.name,
        "namespace": meta.namespace,
        "labels": template.metadata.labels,
        "annotations": template.metadata.annotations,
    });
    let pod =
        Object::from_value(json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec }));
    Pod::from_object(&pod.ok()?).cloned()
}
