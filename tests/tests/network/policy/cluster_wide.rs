//! ClusterNetworkPolicies: the manual's default deny, and its order with the other tiers.

use std::fs;

use skep_tests::{Cluster, Engine, SLEEPER, WEB_V1, eventually, kubernetes::in_repository, words};

use super::{SOON, address, edge, first_output, first_try, pod, start, wait_ready};

const QUARANTINE: &str = "
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: quarantine}
spec:
  tier: Admin
  priority: 0
  subject: {namespaces: {}}
  ingress: [{action: Deny, from: [{pods: {podSelector: {matchLabels: {app: web}}}}], protocols: [{destinationNamedPort: http}]}]
";

/// `can-reach` gives this answer and reason, and the packets agree.
fn check(cluster: &Cluster, reaches: bool, reason: &str) {
    let answer = cluster.skep(&words("can-reach pod/web pod/db:8080"));
    assert!(answer.stdout.contains(reason), "{}", answer.stdout);
    assert_eq!(answer.code == 0, reaches);
    let request = format!(
        "exec web -- busybox timeout 2 wget -qO- http://{}:8080/version",
        address(&cluster.object("pod/db"))
    );
    eventually(reason, SOON, || {
        ((cluster.skep(&words(&request)).stdout == "v1") == reaches).then_some(())
    });
}

#[test]
fn network_policies_override_the_baseline_and_yield_to_the_admin_tier() {
    let mut cluster = start(Engine::own("cluster-policy", 146), &[]);
    let deny = fs::read_to_string(in_repository("examples/default-deny.yaml")).unwrap();
    let refusal = cluster.try_apply(&deny.replace("0.0.0.0/0", "0.0.0/0")).stderr;
    assert!(refusal.contains("spec.egress[0].to[0].networks[0]"), "{refusal}");
    cluster.apply(&deny);
    cluster.apply(&pod("db", WEB_V1, ""));
    wait_ready(&cluster, &["db"]);
    cluster.apply(&pod(
        "web",
        SLEEPER,
        &first_try(&address(&cluster.object("pod/db"))),
    ));
    assert!(!first_output(&cluster, "web").contains("v1"));
    check(
        &cluster,
        false,
        "ClusterNetworkPolicy default-deny denies it among connections to default/db: spec.ingress[0].from[0]",
    );
    cluster.ok(&words(
        "exec web -- busybox nslookup -type=a kubernetes.default.svc.cluster.local",
    ));

    cluster.apply(&edge("web", "db"));
    check(&cluster, true, "NetworkPolicy default/web-to-db allows it");
    let plan = cluster.skep_with_input(&words("plan -f -"), QUARANTINE).stdout;
    assert!(plan.contains("ClusterNetworkPolicy quarantine"), "{plan}");
    cluster.apply(QUARANTINE);
    check(&cluster, false, "quarantine denies it");
    cluster.kill();
    cluster.up_and_wait();
    eventually("the refusal is an event", SOON, || {
        check(&cluster, false, "quarantine denies it");
        cluster
            .ok(&words("events --for pod/db"))
            .contains("not allowed by ClusterNetworkPolicy quarantine")
            .then_some(())
    });
    cluster.ok(&words("delete clusternetworkpolicy quarantine"));
    check(&cluster, true, "allows it");

    cluster.apply(
        "{apiVersion: v1, kind: Node, metadata: {name: old, annotations: {skep.io/agent-format: '21'}}}",
    );
    assert!(
        cluster
            .try_apply(QUARANTINE)
            .stderr
            .contains("node old would ignore the policy")
    );
    let status = cluster.skep(&["status"]).stdout;
    assert!(
        status.contains("node old does not enforce ClusterNetworkPolicy default-deny"),
        "{status}"
    );
}
