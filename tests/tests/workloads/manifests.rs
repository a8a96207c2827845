//! Typical Kubernetes manifests, run on a real engine.

use std::time::Duration;

use skep_tests::{Cluster, SLEEPER, as_soon_as};

#[test]
fn an_image_that_was_built_here_is_not_reported_missing() {
    let cluster = Cluster::start();
    let image = format!("nowhere.invalid/built-here-{}", std::process::id());
    cluster.engine.docker_lines(&["tag", SLEEPER, &image]);
    cluster.apply(&format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: local}}\nspec: {{containers: [{{name: main, image: {image}}}]}}\n"
    ));
    let message = as_soon_as("the remedy is reported", Duration::from_secs(60), || {
        let pod = cluster.object("pod/local");
        let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"]["message"];
        let message = waiting.as_str().unwrap_or_default().to_owned();
        message.contains("is on this machine").then_some(message)
    });
    cluster.engine.docker_lines(&["rmi", &image]);
    assert!(message.contains("`imagePullPolicy: IfNotPresent`"), "{message}");
}
