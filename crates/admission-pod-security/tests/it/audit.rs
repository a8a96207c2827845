//! The text of `skep audit`.

use expect_test::expect;
use skep_admission_pod_security::audit::Report;
use skep_test_kit::{namespace, pod};

use crate::{standard, state};

#[test]
fn the_worst_comes_first_and_ended_pods_do_not_count() {
    let mut shares = pod("a").build();
    let mut privileged = pod("z").namespace("shop").build();
    shares.spec.host_pid = true;
    privileged.spec.containers[0]
        .security_context
        .get_or_insert_default()
        .privileged = Some(true);
    let state = state([
        namespace("shop")
            .label("pod-security.kubernetes.io/enforce", "baseline")
            .object(),
        shares.into(),
        privileged.into(),
        pod("plain").object(),
        pod("done").succeeded().object(),
    ]);
    expect![[r#"
        pod/z in shop (1 pod) fails baseline, and violates the enforced level
          - privileged (container "main" must not set securityContext.privileged=true)
          Fix: create it again from a manifest with this JSON patch: [{"op":"remove","path":"/spec/containers/0/securityContext/privileged"}]

        pod/a in default (1 pod) fails baseline
          - host namespaces (hostPID=true)
          Fix: create it again from a manifest with this JSON patch: [{"op":"remove","path":"/spec/hostPID"}]

        Pods that fail baseline:latest: 2 of 3
    "#]].assert_eq(&Report::of(&state, None, standard("baseline")).to_string());
    assert_eq!(Report::of(&state, Some("shop"), standard("restricted")).pods, 1);
}
