//! Admission for `pods/resize`, by the rules of Kubernetes 1.33. Quotas are checked where the change is applied.

use skep_admission::{beyond_limit_ranges, older_agents::older_format};
use skep_api::{Container, Kind, Pod, ResizeRestartPolicy, ResourceList, ResourceRequirements};
use skep_state::State;

use super::{admission::not_admitted, pod::invalid};
use crate::failure::Failure;

/// The first format whose servers and agents resize pods.
const SINCE: u32 = 8;

/// The live pod with the resources and resize policies of `wanted`. Other changes are ignored.
pub(super) fn resized(state: &State, live: &Pod, wanted: &Pod) -> Result<Pod, Failure> {
    let refused = |why: &str| invalid(live, "spec", why);
    if state.format() < SINCE
        || older_format(state, &live.spec.node_name).is_some_and(|format| format < SINCE)
    {
        return Err(refused(
            "Pod running on node without support for resize: upgrade skep on its node and on the servers",
        ));
    }
    let pod = with_resources(live, wanted).map_err(refused)?;
    let causes = beyond_limit_ranges(state, &pod);
    if pod.spec == live.spec || causes.is_empty() {
        return Ok(pod);
    }
    Err(not_admitted(Kind::Pod, live.metadata.key(), causes))
}

fn with_resources(live: &Pod, wanted: &Pod) -> Result<Pod, &'static str> {
    fn names(containers: &[Container]) -> impl Iterator<Item = &str> {
        containers.iter().map(|container| container.name.as_str())
    }
    let mut pod = live.clone();
    let spec = &mut *pod.spec;
    for (containers, wanted, is_init) in [
        (&mut spec.init_containers, &wanted.spec.init_containers, true),
        (&mut spec.containers, &wanted.spec.containers, false),
    ] {
        if !names(containers).eq(names(wanted)) {
            return Err("containers may not be added, removed, renamed or reordered on resize");
        }
        for (container, wanted) in containers.iter_mut().zip(wanted) {
            if is_init && !container.is_sidecar() && container.resources != wanted.resources {
                return Err("resources for non-sidecar init containers are immutable");
            }
            check(&container.resources, wanted)?;
            container.resources.clone_from(&wanted.resources);
            container.resize_policy.clone_from(&wanted.resize_policy);
        }
    }
    if live.spec.resources != ResourceRequirements::default() {
        return Err("pods with pod-level resources cannot be resized: replace the pod");
    }
    if pod.spec.qos_class() != live.spec.qos_class() {
        return Err("Pod QOS Class may not change as a result of resizing: replace the pod");
    }
    Ok(pod)
}

fn check(before: &ResourceRequirements, wanted: &Container) -> Result<(), &'static str> {
    let after = &wanted.resources;
    for (before, after) in [
        (&before.requests, &after.requests),
        (&before.limits, &after.limits),
    ] {
        let others = |list: &ResourceList| {
            let mut others = list.clone();
            others.retain(|name, _| name != "cpu" && name != "memory");
            others
        };
        if others(before) != others(after) {
            return Err("only cpu and memory resources are mutable");
        }
        if before.keys().any(|name| !after.contains_key(name)) {
            return Err("resource requests and limits cannot be removed");
        }
    }
    let mut policies = wanted.resize_policy.iter();
    let restarts = policies.any(|policy| {
        policy.resource_name == "memory" && policy.restart_policy == ResizeRestartPolicy::RestartContainer
    });
    match (before.limits.get("memory"), after.limits.get("memory")) {
        _ if restarts => Ok(()),
        (None, Some(_)) => Err("memory limits cannot be added unless resizePolicy is RestartContainer"),
        (Some(before), Some(after)) if after < before => {
            Err("memory limits cannot be decreased unless resizePolicy is RestartContainer")
        }
        _ => Ok(()),
    }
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
            Ok(pod) => format!("{:?} {}\n", pod.spec.containers[0].image, json!(pod.requests())),
            Err(why) => format!("{why}\n"),
        });
        expect![[r#"
            "" {"cpu":"2","memory":"3Gi"}
            memory limits cannot be decreased unless resizePolicy is RestartContainer
            "" {"cpu":"1","memory":"1Gi"}
            resource requests and limits cannot be removed
            only cpu and memory resources are mutable
            Pod QOS Class may not change as a result of resizing: replace the pod
            containers may not be added, removed, renamed or reordered on resize
        "#]]
        .assert_eq(&outcomes.concat());
    }
}
