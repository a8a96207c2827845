//! Releases with containers that have no readiness probe, and count as ready until they crash.

use skep_tests::{Cluster, SLEEPER, manifest};

use super::Workstation;

#[test]
fn a_release_without_probes_that_crashes_after_its_start_is_rolled_back() {
    let cluster = Cluster::start();
    let workstation = two_releases(&cluster, "", 2);
    workstation.prints(
        &format!("! {UPGRADE} 2>&1"),
        &["web has failed after its start", "rolled back to release 1"],
    );
    workstation.prints("skep get deployment/web -o yaml", &["exec /start"]);
}

#[test]
fn a_release_that_crashes_at_its_start_is_not_reported_as_installed() {
    let cluster = Cluster::start();
    let workstation = two_releases(&cluster, "", 0);
    workstation.refuses(
        "skep bundle install shop-2.bundle --timeout 8s",
        "deployment.apps/web",
    );
}

#[test]
fn a_crash_is_noticed_among_more_workloads_than_a_token_has_streams() {
    let cluster = Cluster::start_listening(&[]);
    let others = String::from_iter((0..400).map(daemon_set_without_pods));
    // Later than the first check of the workload: only a watch sees the crash.
    let workstation = two_releases(&cluster, &others, 6);
    workstation.ok(
        "skep create serviceaccount ci; skep create clusterrolebinding ci --clusterrole cluster-admin --serviceaccount default:ci; \
         skep user add ci --role view -n default --file ci; \
         sed -i \"/client-key-data/d; s/client-certificate-data:.*/token: $(skep create token ci)/\" ci",
    );
    workstation.prints("SKEP_CONFIG=ci skep auth whoami", &["serviceaccount:default:ci"]);
    workstation.refuses(
        &format!("SKEP_CONFIG=ci {UPGRADE} --skip-signature"),
        "rolled back to release 1",
    );
    workstation.prints("skep get deployment/web -o yaml", &["exec /start"]);
}

const UPGRADE: &str = "skep bundle install shop-2.bundle --rollback-on-failure --timeout 30s";

/// Installs a sound release, and leaves the bundle of one that crashes.
fn two_releases(cluster: &Cluster, others: &str, seconds_to_crash: u32) -> Workstation {
    let workstation = Workstation::with_config(&cluster.path("config"));
    let crash = format!("sleep {seconds_to_crash}; exit 1");
    for (name, script) in [("shop-1", "exec /start"), ("shop-2", &crash)] {
        let container = format!("{{name: main, image: '{SLEEPER}', command: [sh, -c, '{script}']}}");
        let web = manifest::deployment("web", 1, &container, "");
        workstation.bundle(
            name,
            &format!("{others}{web}"),
            &format!("--exclude-image {SLEEPER}"),
        );
    }
    workstation.ok("skep bundle install shop-1.bundle");
    workstation
}

fn daemon_set_without_pods(number: u32) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: DaemonSet, metadata: {{name: d{number}}}, spec: {{selector: {{matchLabels: {{app: d{number}}}}}, \
         template: {{metadata: {{labels: {{app: d{number}}}}}, \
         spec: {{nodeSelector: {{pool: none}}, containers: [{{name: main, image: '{SLEEPER}'}}]}}}}}}}}\n---\n"
    )
}
