//! Pods on a real engine: attach, cp, port-forward and debug, their access to the API, and the fields that need the kernel's help.

mod attach;
mod cp;
mod debug;
mod fields;
mod in_cluster;
mod isolation;
mod kubectl;
#[cfg(target_arch = "x86_64")]
mod older_agent;
mod port_forward;
mod process;

use std::time::Duration;

use serde_json::Value;
use skep_tests::{Cluster, SLEEPER, as_soon_as, manifest, words};

const SOON: Duration = Duration::from_secs(120);

/// Applies a pod whose container `main` has these further fields.
fn apply(cluster: &Cluster, pod: &str, fields: &str, spec: &str) {
    cluster.apply(&manifest::pod(
        pod,
        &format!("{{name: main, image: '{SLEEPER}', {fields}}}"),
        spec,
    ));
}

fn wait_for(cluster: &Cluster, pod: &str, condition: &str) {
    cluster.ok(&words(&format!(
        "wait --for=condition={condition} pod/{pod} --timeout=120s"
    )));
}

/// Waits until the pod's status contains a text.
fn status_with(cluster: &Cluster, pod: &str, text: &str) -> Value {
    as_soon_as(&format!("the status of {pod} contains {text}"), SOON, || {
        Some(cluster.object(&format!("pod/{pod}"))["status"].take())
            .filter(|status| status.to_string().contains(text))
    })
}

fn shell(cluster: &Cluster, pod: &str, script: &str) -> String {
    cluster.ok(&["exec", pod, "-c", "main", "--", "sh", "-ec", script])
}
