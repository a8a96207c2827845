//! Admission for `pods/resize`, by the rules of Kubernetes. Quotas are checked where the change is applied.

use skep_admission::{beyond_limit_ranges, older_agents::older_format};
use skep_api::{
    Container, FieldError, Kind, Pod, Reason, ResizeRestartPolicy, ResourceList, ResourceRequirements,
    format::KUBERNETES_1_36_SINCE,
};
use skep_state::State;

use super::admission::{invalid, not_admitted};
use crate::failure::Failure;

/// The first format whose servers and agents resize pods.
const SINCE: u32 = 8;

/// The live pod with the resources and resize policies of `wanted`. Other changes are ignored.
pub(super) fn resized(state: &State, live: &Pod, wanted: &Pod) -> Result<Pod, Failure> {
    let refused = |causes| invalid(Some(Kind::Pod), live.metadata.key(), causes);
    let pod = with_resources(live, wanted).map_err(refused)?;
    let since = needed_format(live, &pod);
    if state.format() < since
        || older_format(state, &live.spec.node_name).is_some_and(|format| format < since)
    {
        return Err(refused(vec![forbidden(
            "spec",
            "Pod running on node without support for resize: upgrade skep on its node and on the servers",
        )]));
    }
    let causes = beyond_limit_ranges(state, &pod);
    if pod.spec == live.spec || causes.is_empty() {
        return Ok(pod);
    }
    Err(not_admitted(Kind::Pod, live.metadata.key(), causes))
}

fn with_resources(live: &Pod, wanted: &Pod) -> Result<Pod, Vec<FieldError>> {
    let mut pod = live.clone();
    let spec = &mut *pod.spec;
    let mut causes = resize_list(
        "initContainers",
        &mut spec.init_containers,
        &wanted.spec.init_containers,
    );
    causes.extend(resize_list(
        "containers",
        &mut spec.containers,
        &wanted.spec.containers,
    ));
    causes.extend(check("spec", &spec.resources, &wanted.spec.resources));
    if !has_own_resources(live) && has_own_resources(wanted) {
        causes.push(forbidden(
            "spec.resources",
            "pod-level resources cannot be added: replace the pod",
        ));
    }
    spec.resources.clone_from(&wanted.spec.resources);
    if pod.spec.qos_class() != live.spec.qos_class() {
        causes.push(FieldError::new(
            "spec",
            Reason::Invalid,
            "Pod QOS Class may not change as a result of resizing: replace the pod",
        ));
    }
    if causes.is_empty() { Ok(pod) } else { Err(causes) }
}

fn resize_list(list: &str, containers: &mut [Container], wanted: &[Container]) -> Vec<FieldError> {
    if containers.len() != wanted.len() {
        return vec![forbidden(
            format!("spec.{list}"),
            format!("{list} may not be added or removed on resize"),
        )];
    }
    let mut causes = Vec::new();
    for (index, (container, wanted)) in containers.iter_mut().zip(wanted).enumerate() {
        let path = format!("spec.{list}[{index}]");
        if container.name != wanted.name {
            causes.push(forbidden(
                format!("{path}.name"),
                format!("{list} may not be renamed or reordered on resize"),
            ));
        } else if list == "initContainers"
            && !container.is_sidecar()
            && container.resources != wanted.resources
        {
            causes.push(forbidden(
                "spec",
                "resources for non-sidecar init containers are immutable",
            ));
        } else {
            causes.extend(check(&path, &container.resources, &wanted.resources));
            container.resources.clone_from(&wanted.resources);
            container.resize_policy.clone_from(&wanted.resize_policy);
        }
    }
    causes
}

fn check(path: &str, before: &ResourceRequirements, after: &ResourceRequirements) -> Vec<FieldError> {
    let others = |list: &ResourceList| {
        let mut others = list.clone();
        others.retain(|name, _| name != "cpu" && name != "memory");
        others
    };
    let mut causes = Vec::new();
    let mut changes_others = before.claims != after.claims;
    for (field, before, after) in [
        ("requests", &before.requests, &after.requests),
        ("limits", &before.limits, &after.limits),
    ] {
        changes_others |= others(before) != others(after);
        if before.keys().any(|name| !after.contains_key(name)) {
            causes.push(forbidden(
                format!("{path}.resources.{field}"),
                format!("resource {field} cannot be removed"),
            ));
        }
    }
    causes.extend(changes_others.then(|| forbidden("spec", "only cpu and memory resources are mutable")));
    causes
}

/// Older agents leave the pod's cgroup as it is, and would lower a memory limit whatever the container uses.
fn needed_format(live: &Pod, resized: &Pod) -> u32 {
    let mut pairs = live.spec.all_containers().zip(resized.spec.all_containers());
    if has_own_resources(live) || pairs.any(|(before, after)| lowers_memory_in_place(before, after)) {
        KUBERNETES_1_36_SINCE
    } else {
        SINCE
    }
}

fn lowers_memory_in_place(before: &Container, after: &Container) -> bool {
    let restarts = after.resize_policy.iter().any(|policy| {
        policy.resource_name == "memory" && policy.restart_policy == ResizeRestartPolicy::RestartContainer
    });
    let [before, after] = [before, after].map(|container| container.resources.limits.get("memory"));
    !restarts && after.is_some_and(|after| before.is_none_or(|before| after < before))
}

fn has_own_resources(pod: &Pod) -> bool {
    pod.spec.resources != ResourceRequirements::default()
}

fn forbidden(field: impl Into<String>, message: impl Into<String>) -> FieldError {
    FieldError::new(field, Reason::Forbidden, message)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::{Value, json};

    use super::*;

    fn pod(container: &Value) -> Pod {
        serde_json::from_value(json!({ "spec": { "containers": [container] } })).unwrap()
    }

    #[test]
    fn only_amounts_of_cpu_and_memory_change_within_the_class() {
        let live =
            pod(&json!({ "resources": { "requests": { "cpu": "1" }, "limits": { "memory": "2Gi" } } }));
        let restarts = json!([{ "resourceName": "memory", "restartPolicy": "RestartContainer" }]);
        let wanted = [
            json!({ "image": "ignored", "resources": { "requests": { "cpu": "2" }, "limits": { "memory": "3Gi" } } }),
            json!({ "resources": { "requests": { "cpu": "1" }, "limits": { "memory": "1Gi" } } }),
            json!({ "resizePolicy": restarts, "resources": { "requests": { "cpu": "1" }, "limits": { "memory": "1Gi" } } }),
            json!({ "resources": { "requests": { "cpu": "1" } } }),
            json!({ "resources": { "requests": { "cpu": "1", "a.b/c": "1" }, "limits": { "memory": "2Gi" } } }),
            json!({ "resources": { "requests": { "cpu": "1" }, "limits": { "cpu": "1", "memory": "2Gi" } } }),
            json!({ "name": "other" }),
        ];
        let outcomes = wanted.map(|container| match with_resources(&live, &pod(&container)) {
            Ok(pod) => format!(
                "{:?} {} since {}\n",
                pod.spec.containers[0].image,
                json!(pod.requests()),
                needed_format(&live, &pod)
            ),
            Err(causes) => format!("{}\n", causes[0]),
        });
        expect![[r#"
            "" {"cpu":"2","memory":"3Gi"} since 8
            "" {"cpu":"1","memory":"1Gi"} since 20
            "" {"cpu":"1","memory":"1Gi"} since 8
            spec.containers[0].resources.limits: resource limits cannot be removed
            spec: only cpu and memory resources are mutable
            spec: Pod QOS Class may not change as a result of resizing: replace the pod
            spec.containers[0].name: containers may not be renamed or reordered on resize
        "#]]
        .assert_eq(&outcomes.concat());
    }
}
