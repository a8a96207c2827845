//! For every control, in every place where its field can stand: a pod that passes and one that fails.

use std::ptr;

use serde_json::{Value, json};
use skep_admission_pod_security::{CONTROLS, Control, Standard, audit::Report};
use skep_api::{Object, Pod, SecurityLevel, SecurityVersion, yaml};

use crate::{object, pod, standard, state};

/// Control, place, a merge patch of the compliant pod, and the values for its `$` that pass and that fail.
const CASES: &str = "
baseline privileged | container | {securityContext: {allowPrivilegeEscalation: null, privileged: $}} | false | true
baseline host namespaces | pod | {hostNetwork: $} | false | true
baseline host namespaces | pod | {hostPID: $} | false | true
baseline host namespaces | pod | {hostIPC: $} | false | true
baseline hostPath volumes | pod | {volumes: [{name: v, $}]} | emptyDir: {} | hostPath: {path: /}
baseline non-default capabilities | container | {securityContext: {capabilities: {add: [$]}}} | CHOWN | cap_net_raw
baseline seccompProfile | both | {securityContext: {seccompProfile: {type: $}}} | Localhost, localhostProfile: a | Unconfined
baseline forbidden AppArmor profile | both | {securityContext: {appArmorProfile: {type: $}}} | Localhost, localhostProfile: a | Unconfined
baseline seLinuxOptions | both | {securityContext: {seLinuxOptions: {type: $}}} | container_t | spc_t
baseline seLinuxOptions | both | {securityContext: {seLinuxOptions: {$: s0}}} | level | user
baseline seLinuxOptions | both | {securityContext: {seLinuxOptions: {$: s0}}} | level | role
baseline forbidden sysctls | pod | {securityContext: {sysctls: [{name: $, value: '1'}]}} | net/ipv4/tcp_rmem | kernel.msgmax
baseline hostPort | lasting | {ports: [{containerPort: 80, hostPort: $}]} | 0 | 80
baseline probe or lifecycle host | lasting | {startupProbe: {tcpSocket: {port: 1, host: $}}} | '' | 192.0.2.1
baseline probe or lifecycle host | lasting | {lifecycle: {preStop: {httpGet: {port: 1, host: $}}}} | '' | 192.0.2.1
restricted runAsUser=0 | pod | {securityContext: {runAsUser: $}} | 1 | 0
restricted runAsUser=0 | container | {securityContext: {runAsUser: $}} | 1 | 0, runAsNonRoot: null
restricted restricted volume types | pod | {volumes: [{name: v, $}]} | secret: {secretName: a} | nfs: {server: a, path: /}
restricted allowPrivilegeEscalation != false | container | {securityContext: {allowPrivilegeEscalation: $}} | false | null
restricted unrestricted capabilities | container | {securityContext: {capabilities: {add: [$]}}} | NET_BIND_SERVICE | CHOWN
restricted unrestricted capabilities | container | {securityContext: {capabilities: {drop: [$]}}} | all | CHOWN
restricted runAsNonRoot != true | both | {securityContext: {runAsNonRoot: $}} | true | false
restricted runAsNonRoot != true | container | {securityContext: {runAsNonRoot: $}} | true | null
restricted seccompProfile | container | {securityContext: {seccompProfile: $}} | {type: RuntimeDefault} | null";

const LOCATIONS: [&str; 4] = ["", "/containers/0", "/initContainers/0", "/ephemeralContainers/0"];

struct Case {
    control: &'static Control,
    standard: Standard,
    location: &'static str,
    passing: Pod,
    failing: Pod,
}

fn patched(location: &str, patch: &str) -> Pod {
    let container = |name| {
        json!([{ "name": name, "image": "a:1", "securityContext": {
        "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] },
        "runAsNonRoot": true, "runAsUser": 7, "seccompProfile": { "type": "RuntimeDefault" },
    } }])
    };
    let mut spec = json!({ "containers": container("a"), "initContainers": container("b"), "ephemeralContainers": container("c") });
    spec["initContainers"][0]["restartPolicy"] = json!("Always");
    json_patch::merge(
        spec.pointer_mut(location).unwrap(),
        &yaml::documents(&format!("patch: {patch}")).unwrap()[0]["patch"],
    );
    pod(&spec)
}

fn cases_of(control: &'static Control) -> Vec<Case> {
    let prefix = format!("{} {} | ", control.level, control.name);
    let mut cases = Vec::new();
    for row in CASES.lines().filter_map(|line| line.strip_prefix(&prefix)) {
        let [locations, patch, passing, failing] = Vec::from_iter(row.split(" | ")).try_into().unwrap();
        let locations = match locations {
            "pod" => &LOCATIONS[..1],
            "lasting" => &LOCATIONS[1..3],
            "container" => &LOCATIONS[1..],
            _ => &LOCATIONS,
        };
        cases.extend(locations.iter().map(|location| Case {
            control,
            standard: standard(&format!("{}:v1.99", control.level)),
            location,
            passing: patched(location, &patch.replace('$', passing)),
            failing: patched(location, &patch.replace('$', failing)),
        }));
    }
    assert!(!cases.is_empty(), "no case for {prefix}");
    cases
}

#[test]
fn every_control_applies_from_its_level_and_version_on() {
    for case in CONTROLS.iter().flat_map(cases_of) {
        let Control {
            name, level, since, ..
        } = *case.control;
        let fails = |level, version| {
            Standard { level, version }
                .violations(&case.failing.spec)
                .any(|one| ptr::eq(one.control, case.control))
        };
        assert_eq!(case.standard.explain(&case.passing.spec), None);
        for tried in [
            SecurityLevel::Privileged,
            SecurityLevel::Baseline,
            SecurityLevel::Restricted,
        ] {
            assert_eq!(fails(tried, since), tried >= level, "{name} at {}", case.location);
        }
        assert_eq!(fails(level, SecurityVersion::LATEST), since.0 <= 33, "{name}");
        assert!(
            (0..since.0).all(|minor| !fails(level, SecurityVersion(minor))),
            "{name}"
        );
    }
}

#[test]
fn allowances_begin_with_their_version() {
    for (context, before, since) in [
        (
            "sysctls: [{name: net.ipv4.tcp_fin_timeout, value: '1'}]",
            "baseline:v1.28",
            "baseline:v1.29",
        ),
        (
            "seLinuxOptions: {type: container_engine_t}",
            "baseline:v1.30",
            "baseline:v1.31",
        ),
    ] {
        let spec = patched("", &format!("{{securityContext: {{{context}}}}}")).spec;
        assert!(!standard(before).allows(&spec) && standard(since).allows(&spec));
    }
}

fn workload(kind: &str, pod: &Pod) -> Object {
    let mut template = json!({ "metadata": { "labels": { "app": "a" } }, "spec": pod.spec });
    template["spec"]["ephemeralContainers"] = json!([]);
    template["spec"]["restartPolicy"] = json!(if kind.ends_with("Job") { "Never" } else { "Always" });
    let (version, spec) = match kind {
        "Job" => ("batch/v1", json!({ "template": template })),
        "CronJob" => (
            "batch/v1",
            json!({ "schedule": "@daily", "jobTemplate": { "spec": { "template": template } } }),
        ),
        _ => (
            "apps/v1",
            json!({ "selector": { "matchLabels": { "app": "a" } }, "template": template }),
        ),
    };
    object(json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "owner" }, "spec": spec }))
}

#[test]
fn the_patch_of_an_audit_fixes_every_control_in_every_kind_of_workload() {
    for mut case in CONTROLS
        .iter()
        .flat_map(cases_of)
        .filter(|case| case.location != LOCATIONS[3])
    {
        for kind in [
            "Deployment",
            "ReplicaSet",
            "StatefulSet",
            "DaemonSet",
            "Job",
            "CronJob",
        ] {
            let owner = workload(kind, &case.failing);
            let reference = json!([{ "kind": kind, "name": "owner", "uid": "owner", "controller": true }]);
            case.failing.metadata.owner_references = serde_json::from_value(reference).unwrap();
            let mut document: Value = owner.to_value();
            let report = Report::of(
                &state([owner, case.failing.clone().into()]),
                None,
                case.standard.into(),
            );
            let patch: json_patch::Patch = serde_json::from_value(json!(report.findings[0].patch)).unwrap();
            json_patch::patch(&mut document, &patch).unwrap();
            assert_eq!(
                case.standard
                    .explain(&object(document).pod_template().unwrap().0.spec),
                None
            );
        }
    }
}
