//! The text of `skep audit`.

use expect_test::expect;
use skep_admission_pod_security::{audit::Report, harden, harden_strictly};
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
    "#]].assert_eq(&Report::of(&state, None, standard("baseline").into()).to_string());
    assert_eq!(
        Report::of(&state, Some("shop"), standard("restricted").into()).pods,
        1
    );
}

#[test]
fn strict_adds_a_read_only_root_and_limits_which_hardening_fills_in_once() {
    let audit =
        |pod: &skep_api::Pod| Report::of(&state([pod.clone().into()]), None, "strict".parse().unwrap());
    let mut web = pod("web").build();
    web.spec.containers[0].resources.requests = [("memory".to_owned(), "1Gi".parse().unwrap())].into();
    harden(&mut web);
    let finding = audit(&web).findings.remove(0);
    assert_eq!((finding.fails.as_str(), finding.violations.len()), ("strict", 3));

    harden_strictly(&mut web.spec);
    assert_eq!(audit(&web).failing_pods, 0);
    assert_eq!(
        serde_json::json!(web.spec.containers[0].resources),
        serde_json::json!({"requests": {"cpu": "0", "memory": "1Gi"}, "limits": {"cpu": "1", "memory": "2Gi"}})
    );
    let once = web.clone();
    harden_strictly(&mut web.spec);
    assert_eq!(web, once);
}
