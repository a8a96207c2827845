//! The dropped objects that cannot wait until a release is healthy, because they could keep it from getting there.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_api::Kind;

/// Rules for pods. They hold nothing that a rollback would not bring back.
const RULES: [Kind; 7] = [
    Kind::HorizontalPodAutoscaler,
    Kind::LimitRange,
    Kind::MutatingWebhookConfiguration,
    Kind::NetworkPolicy,
    Kind::ResourceQuota,
    Kind::ValidatingAdmissionPolicyBinding,
    Kind::ValidatingWebhookConfiguration,
];

/// What the workloads of a release cannot share with their predecessors.
pub(super) struct Needs(BTreeSet<String>);

impl Needs {
    pub(super) fn of(manifests: &[Value]) -> Self {
        Self(manifests.iter().flat_map(exclusive).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True for a rule, and for a workload with one of the same claims, host paths, host ports or devices.
    pub(super) fn is_obstacle(&self, kind: Kind, live: &Value) -> bool {
        RULES.contains(&kind) || self.is_contested_by(live)
    }

    pub(super) fn is_contested_by(&self, live: &Value) -> bool {
        exclusive(live).iter().any(|used| self.0.contains(used))
    }
}

fn exclusive(workload: &Value) -> Vec<String> {
    let pod = workload
        .pointer("/spec/template/spec")
        .unwrap_or(&workload["spec"]);
    let mut used = Vec::from_iter((pod["hostNetwork"] == true).then(|| "network".to_owned()));
    for volume in items(&pod["volumes"]) {
        used.extend(
            volume["persistentVolumeClaim"]["claimName"]
                .as_str()
                .map(|name| format!("claim {name}")),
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

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_workload_with_the_same_claim_or_port_makes_way() {
        let workload = |claim: &str, port: u16| {
            let pod = json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}], "containers": [{"ports": [{"hostPort": port}]}]});
            json!({"spec": {"template": {"spec": pod}}})
        };
        let needs = Needs::of(&[workload("data", 80)]);
        let dropped = [workload("data", 81), workload("other", 80), workload("other", 81)];
        assert_eq!(
            dropped.map(|old| needs.is_obstacle(Kind::Deployment, &old)),
            [true, true, false]
        );
    }
}
