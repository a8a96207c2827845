//! The dropped objects that cannot wait until a release is healthy, because they could keep it from getting there.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_api::{ApplicationObject, Kind};
use skep_client::{Header, ResourceId};

use crate::untyped::items;

/// Rules for pods. They hold nothing that a rollback would not bring back.
const RULES: [Kind; 8] = [
    Kind::HorizontalPodAutoscaler,
    Kind::LimitRange,
    Kind::MutatingAdmissionPolicyBinding,
    Kind::MutatingWebhookConfiguration,
    Kind::NetworkPolicy,
    Kind::ResourceQuota,
    Kind::ValidatingAdmissionPolicyBinding,
    Kind::ValidatingWebhookConfiguration,
];

/// The resources that the workloads of a release cannot share with their predecessors.
pub(super) struct Needs(BTreeSet<String>);

impl Needs {
    /// A manifest without a namespace has that of its entry among the `listed` objects: a chart has a default of its own.
    pub(super) fn of(manifests: &[Value], listed: &[ApplicationObject]) -> Self {
        let mut needs = BTreeSet::new();
        for manifest in manifests {
            let header = Header::of(manifest);
            let stated = header.namespace();
            needs.extend(exclusive(stated, manifest));
            for entry in listed {
                if stated.is_empty() && header.name() == entry.name && header.kind() == entry.kind {
                    needs.extend(exclusive(&entry.namespace, manifest));
                }
            }
        }
        Self(needs)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True for a rule, and for a workload with one of the same claims, host paths, host ports or devices.
    pub(super) fn is_obstacle(&self, id: &ResourceId, live: &Value) -> bool {
        RULES.contains(&id.kind) || self.is_contested_by(id, live)
    }

    pub(super) fn is_contested_by(&self, id: &ResourceId, live: &Value) -> bool {
        exclusive(&id.namespace, live)
            .iter()
            .any(|used| self.0.contains(used))
    }
}

fn exclusive(namespace: &str, workload: &Value) -> Vec<String> {
    let pod = workload
        .pointer("/spec/template/spec")
        .unwrap_or(&workload["spec"]);
    let mut used = Vec::from_iter((pod["hostNetwork"] == true).then(|| "network".to_owned()));
    for volume in items(&pod["volumes"]) {
        used.extend(
            volume["persistentVolumeClaim"]["claimName"]
                .as_str()
                .map(|name| format!("claim {namespace}/{name}")),
        );
        used.extend(
            volume["hostPath"]["path"]
                .as_str()
                .map(|path| format!("path {path}")),
        );
    }
    for container in items(&pod["containers"]) {
        let ports = items(&container["ports"]).filter_map(|port| port["hostPort"].as_u64());
        used.extend(ports.map(|port| format!("port {port}")));
        let limits = container["resources"]["limits"].as_object().into_iter().flatten();
        used.extend(
            limits
                .filter(|(name, _)| name.contains('/'))
                .map(|(name, _)| format!("device {name}")),
        );
    }
    used
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_workload_with_the_same_claim_or_port_conflicts() {
        let workload = |claim: &str, port: u16| {
            let pod = json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}], "containers": [{"ports": [{"hostPort": port}]}]});
            json!({"kind": "Deployment", "metadata": {"name": "new"}, "spec": {"template": {"spec": pod}}})
        };
        let needs = Needs::of(
            &[workload("data", 80)],
            &[ApplicationObject::new(Kind::Deployment, "shop", "new")],
        );
        let dropped = [workload("data", 81), workload("other", 80), workload("other", 81)];
        for (namespace, expected) in [("shop", [true, true, false]), ("other", [false, true, false])] {
            let id = ResourceId::new(Kind::Deployment, namespace, "old");
            assert_eq!(
                dropped.each_ref().map(|old| needs.is_obstacle(&id, old)),
                expected
            );
        }
    }
}
