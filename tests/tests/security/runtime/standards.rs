//! Refusals, hardening, modes, exemptions, `skep audit`, and profiles.

use std::fs;

use skep_tests::{SLEEPER, WEB_V1, kubernetes::in_repository, make_gateway, manifest, words};

use super::{assert_prints, audited, pod, run, shows, start};

const FOUR_FIELDS: [&str; 4] = [
    "allowPrivilegeEscalation=false",
    "capabilities.drop",
    "runAsNonRoot=true",
    "seccompProfile.type",
];

fn configuration(name: &str, spec: &str) -> String {
    format!(
        "apiVersion: skep.io/v1\nkind: PodSecurityConfiguration\nmetadata: {{name: {name}}}\nspec: {{{spec}}}"
    )
}

#[test]
fn the_gateway_is_refused_for_four_fields_and_runs_once_hardened() {
    let cluster = &start();
    make_gateway(&cluster.engine);
    run(cluster, "create namespace production");
    run(
        cluster,
        "label namespace production pod-security.kubernetes.io/enforce=restricted",
    );
    let gateway = fs::read_to_string(in_repository("examples/api-gateway.yaml")).unwrap();
    for text in [
        cluster.try_apply(&gateway).stderr,
        shows(
            cluster,
            "describe deployment/api-gateway -n production",
            "PodSecurity",
        ),
        shows(
            cluster,
            "rollout status deployment/api-gateway -n production --timeout=2s",
            "PodSecurity",
        ),
    ] {
        assert!(FOUR_FIELDS.iter().all(|field| text.contains(field)), "{text}");
    }
    assert!(cluster.running_containers().is_empty());

    run(cluster, "label namespace production skep.io/harden=true");
    run(
        cluster,
        "rollout status deployment/api-gateway -n production --timeout=120s",
    );
    let name = run(
        cluster,
        "get pods -n production -o jsonpath={.items[0].metadata.name}",
    );
    let name = name.trim();
    run(
        cluster,
        &format!("debug {name} -n production -c look --image={SLEEPER} --profile=baseline"),
    );
    for container in ["api-gateway", "look"] {
        let status = shows(
            cluster,
            &format!("exec {name} -n production -c {container} -- cat /proc/1/status"),
            "Uid:",
        );
        for line in [
            "Uid:\t65532",
            "CapBnd:\t0000000000000000",
            "NoNewPrivs:\t1",
            "Seccomp:\t2",
        ] {
            assert!(status.contains(line), "{status}");
        }
    }
    assert!(run(cluster, "audit --check").contains("0 of 3"));
    assert!(
        run(cluster, "status").contains("Pod security: Restricted profile enforced in 1 of 5 namespaces\n")
    );
}

#[test]
fn defaults_apply_in_three_modes_to_all_but_the_exempt() {
    let cluster = &start();
    let kubectl = cluster.tool("kubectl-newest");
    let create = |manifest: &str| kubectl.run_with_input(&words("create -f -"), manifest);
    let raw = pod("raw", "securityContext: {capabilities: {add: [NET_RAW]}}");
    cluster.apply(&configuration(
        "default",
        "enforce: baseline, warn: restricted, audit: restricted, auditVersion: v1.20",
    ));
    assert_prints(&create(&raw), 1, "must not include NET_RAW");
    assert_prints(
        &create(&manifest::sleepers("idle", 0)),
        0,
        "would violate PodSecurity \"restricted:latest\"",
    );
    audited(
        cluster,
        r#"audit-violations":"would violate PodSecurity \"restricted:v1.20\": allowPrivilege"#,
    );

    cluster.apply(&configuration(
        "default",
        "enforce: restricted, exemptions: {usernames: [admin, 'system:serviceaccount:kube-system:replicaset-controller']}",
    ));
    assert_eq!(create(&raw).code, 0);
    audited(cluster, r#"pod-security.kubernetes.io/exempt":"user""#);
    cluster.apply(&manifest::sleepers("idle", 1));
    shows(cluster, "describe deployment/idle", "violates PodSecurity");

    assert_prints(
        &cluster.try_apply(&configuration("default", "enforce: baseline")),
        0,
        "skep audit -n default): raw",
    );
    kubectl.ok(&words("label pod raw still=allowed"));
    assert_prints(
        &kubectl.run(&words(&format!("set image pod/raw main={WEB_V1}"))),
        1,
        "NET_RAW",
    );
    assert!(run(cluster, "status").contains("Baseline profile enforced; violated by 1 pod"));

    let bad = cluster.try_apply(&configuration(
        "other",
        "warnVersion: '1.3', exemptions: {usernames: ['system:controller-manager']}",
    ));
    for text in ["must be `default`", "spec.warnVersion", "would exempt everybody"] {
        assert_prints(&bad, 1, text);
    }
}

#[test]
fn the_command_that_an_audit_prints_fixes_the_workload() {
    let cluster = &start();
    cluster.apply(&manifest::web("web", 1, ""));
    let report = shows(
        cluster,
        "audit",
        "deployment/web in default (1 pod) fails restricted",
    );
    assert_eq!(cluster.skep(&words("audit --check")).code, 1);
    let fix = report
        .lines()
        .find_map(|line| line.strip_prefix("  Fix: skep "))
        .unwrap();
    run(cluster, &fix.replace('\'', ""));
    run(cluster, "rollout status deployment/web --timeout=120s");
    shows(cluster, "audit -n default", "0 of 1");
    assert_prints(&cluster.skep(&words("audit -n typo")), 1, "not found");
    assert_prints(&cluster.skep(&words("audit --level severe")), 1, "is not a level");
    assert_prints(&cluster.skep(&words("audit --as reader")), 1, "cannot list");
}

#[test]
fn a_profile_is_honoured_or_the_pod_reports_why_not() {
    let cluster = &start();
    let profiles = cluster.path("data/agent/seccomp");
    let profile = r#"{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]}"#;
    fs::create_dir(&profiles).unwrap();
    fs::write(profiles.join("a.json"), format!("\u{feff}{profile}\r\n")).unwrap();
    let apply = |name, context| cluster.try_apply(&pod(name, &format!("securityContext: {{{context}}}")));
    apply(
        "seccomp",
        "seccompProfile: {type: Localhost, localhostProfile: a.json}, seLinuxOptions: {}, appArmorProfile: {type: RuntimeDefault}",
    );
    apply(
        "profile",
        "appArmorProfile: {type: Localhost, localhostProfile: not-loaded}",
    );
    apply("label", "seLinuxOptions: {type: undefined_t}");
    shows(
        cluster,
        "exec seccomp -- busybox mkdir /tmp/a",
        "Operation not permitted",
    );
    shows(cluster, "events --for pod/profile", "Failed");
    shows(cluster, "events --for pod/label", "seLinuxOptions have no effect");
    shows(cluster, "events --for pod/label", "Started");
    assert_eq!(cluster.running_containers().len(), 2);
    assert_prints(
        &apply(
            "a",
            "appArmorProfile: {type: Localhost, localhostProfile: unconfined}",
        ),
        1,
        "use the type Unconfined",
    );
    assert_prints(
        &apply("a", "seLinuxOptions: {type: 'a:b'}"),
        1,
        "seLinuxOptions.type",
    );
}

#[test]
fn the_patch_of_a_strict_audit_and_the_label_each_give_a_read_only_root_and_limits() {
    let cluster = &start();
    let create = |name: &str| {
        run(cluster, &format!("create deployment {name} --image={SLEEPER}"));
        run(
            cluster,
            &format!("rollout status deployment/{name} --timeout=120s"),
        );
    };
    create("patched");
    let report: serde_json::Value =
        serde_json::from_str(&run(cluster, "audit --level strict -o json")).unwrap();
    let patch = report["findings"][0]["patch"].to_string();
    cluster.ok(&["patch", "deployment/patched", "--type=json", "-p", &patch]);
    run(cluster, "rollout status deployment/patched --timeout=120s");
    run(cluster, "label namespace default skep.io/harden=strict");
    create("labelled");
    shows(cluster, "audit --level strict", "fail strict:latest: 0 of 2");
    for workload in ["deployment/patched", "deployment/labelled"] {
        let script = "echo >/tmp/a && echo written; cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; echo >/a";
        let seen = cluster.skep(&["exec", workload, "--", "sh", "-c", script]);
        assert_eq!(seen.stdout, "written\n536870912\n");
        assert!(seen.stderr.contains("Read-only file system"), "{}", seen.stderr);
    }
    run(cluster, &format!("drain {} --dry-run", cluster.node()));
}
