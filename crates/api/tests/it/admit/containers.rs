//! Defaults and validation of containers: variables, resources, probes, images and sidecars.

use expect_test::expect;
use serde_json::json;
use skep_api::admit::Validation;

use super::{accepted, as_pod, lines, pod, refused, with};

#[test]
fn variables_come_from_one_source() {
    let document = with(
        pod(),
        &json!({ "spec": { "containers": [{
            "env": [
                { "name": "1A", "value": "x" },
                { "name": "BOTH", "value": "x", "valueFrom": { "fieldRef": { "fieldPath": "metadata.name" } } },
                { "name": "NONE", "valueFrom": {} },
                { "name": "TWO", "valueFrom": { "secretKeyRef": { "name": "s", "key": "k" }, "configMapKeyRef": { "name": "c" } } },
                { "name": "FIELD", "valueFrom": { "fieldRef": { "fieldPath": "spec.hostname" } } },
                { "name": "RES", "valueFrom": { "resourceFieldRef": { "resource": "limits.gpu", "containerName": "x", "divisor": "3" } } },
                { "name": "LABEL", "valueFrom": { "fieldRef": { "fieldPath": "metadata.labels['app']" } } },
            ],
            "envFrom": [{ "prefix": "9", "configMapRef": { "name": "c" } }, {}],
        }] } }),
    );
    refused(
        document,
        &expect![[r#"
            Invalid spec.containers[0].env[1].valueFrom: may not be set along with value
            Required spec.containers[0].env[2].valueFrom: needs one of configMapKeyRef, secretKeyRef, fieldRef, resourceFieldRef, fileKeyRef
            Invalid spec.containers[0].env[3].valueFrom: has configMapKeyRef and secretKeyRef; only one of them may be set
            Required spec.containers[0].env[3].valueFrom.configMapKeyRef.key: is missing
            NotSupported spec.containers[0].env[4].valueFrom.fieldRef.fieldPath: `spec.hostname` is not supported: write one of metadata.name, metadata.namespace, metadata.uid, spec.host, spec.nodeName, spec.serviceAccountName, status.hostIP, status.hostIPs, status.podIP, status.podIPs, metadata.labels['KEY'], metadata.annotations['KEY']
            NotSupported spec.containers[0].env[5].valueFrom.resourceFieldRef.resource: `limits.gpu` is not supported: write one of limits.cpu, limits.memory, limits.ephemeral-storage, requests.cpu, requests.memory, requests.ephemeral-storage
            NotSupported spec.containers[0].env[5].valueFrom.resourceFieldRef.divisor: 3 is not supported: write one of 1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei
            Required spec.containers[0].envFrom[1]: needs one of configMapRef, secretRef
        "#]],
    );
}

#[test]
fn repeated_variable_is_a_warning() {
    let env = json!([{ "name": "A", "value": "1" }, { "name": "A", "value": "2" }]);
    let document = with(pod(), &json!({ "spec": { "containers": [{ "env": env }] } }));
    expect![[r#"
        warning spec.containers[0].env[1]: `A` is set before; the last one wins
    "#]]
    .assert_eq(&lines(document, Validation::Strict));
}

#[test]
fn resources_are_sound() {
    let resources = json!({
        "requests": { "cpu": "2", "memory": "-1", "example.com/gpu": "500m", "tpu": 1 },
        "limits": { "cpu": "1", "hugepages-2Mi": "4Mi", "example.com/nic": 1 },
    });
    refused(
        with(
            pod(),
            &json!({ "spec": { "containers": [{ "resources": resources }] } }),
        ),
        &expect![[r#"
            Invalid spec.containers[0].resources.requests[example.com/gpu]: 500m is not a whole number; extended resources are counted in wholes
            Invalid spec.containers[0].resources.requests[memory]: -1 is below 0
            Invalid spec.containers[0].resources.requests[tpu]: is not a resource: write one of cpu, memory, ephemeral-storage, or a name such as example.com/gpu
            Invalid spec.containers[0].resources.requests[cpu]: 2 is more than the limit of 1
            Required spec.containers[0].resources.limits[example.com/gpu]: is missing; an extended resource needs a limit equal to its request
        "#]],
    );
}

#[test]
fn requests_default_to_limits() {
    let limits = json!({ "limits": { "cpu": 0.5, "memory": "1Gi", "example.com/gpu": 2 } });
    let decoded = accepted(with(
        pod(),
        &json!({ "spec": { "containers": [{ "resources": limits }] } }),
    ));
    let resources = &as_pod(&decoded.object).spec.containers[0].resources;
    assert_eq!(resources.requests, resources.limits);
    assert_eq!(resources.requests["cpu"].to_string(), "500m");
}

#[test]
fn probes_and_handlers_are_sound() {
    let document = with(
        pod(),
        &json!({ "spec": {
            "initContainers": [{ "name": "init", "image": "a:1", "livenessProbe": { "exec": { "command": ["x"] } } }],
            "containers": [{
                "ports": [{ "containerPort": 80, "name": "http" }],
                "livenessProbe": { "httpGet": { "port": "web" }, "successThreshold": 2, "periodSeconds": -1 },
                "readinessProbe": { "exec": {}, "grpc": { "port": 0 }, "terminationGracePeriodSeconds": 4 },
                "startupProbe": { "initialDelaySeconds": 3 },
                "lifecycle": { "preStop": {}, "postStart": { "sleep": { "seconds": 31 } } },
            }],
        } }),
    );
    refused(
        document,
        &expect![[r#"
            Forbidden spec.initContainers[0].livenessProbe: must be left out of init containers, except of those with restartPolicy: Always
            Invalid spec.containers[0].lifecycle.postStart.sleep.seconds: 31 is not between 0 and 30
            Required spec.containers[0].lifecycle.preStop: needs one of exec, httpGet, tcpSocket, sleep
            Invalid spec.containers[0].livenessProbe.periodSeconds: -1 is below 0
            Invalid spec.containers[0].livenessProbe.successThreshold: 2 must be 1 for liveness and startup probes
            Invalid spec.containers[0].readinessProbe: has exec and grpc; only one of them may be set
            Required spec.containers[0].readinessProbe.exec.command: is missing
            Invalid spec.containers[0].readinessProbe.grpc.port: 0 is not between 1 and 65535
            Forbidden spec.containers[0].readinessProbe.terminationGracePeriodSeconds: must be left out of readiness probes: they end no container
            Required spec.containers[0].startupProbe: needs one of httpGet, tcpSocket, exec, grpc
        "#]],
    );
}

#[test]
fn a_probe_gets_defaults() {
    let probe = json!({ "httpGet": { "port": "http" }, "periodSeconds": 0 });
    let ports = json!([{ "containerPort": 80, "name": "http" }]);
    let decoded = accepted(with(
        pod(),
        &json!({ "spec": { "containers": [{ "livenessProbe": probe, "ports": ports }] } }),
    ));
    let probe = as_pod(&decoded.object).spec.containers[0]
        .liveness_probe
        .clone()
        .unwrap();
    assert_eq!(
        (probe.http_get.unwrap().path.as_str(), probe.period_seconds),
        ("/", 10)
    );
}

#[test]
fn probe_aliases_are_accepted() {
    let probe = json!({ "tcpSocket": { "port": 80 }, "initialDelay": 30, "period": 7 });
    let decoded = accepted(with(
        pod(),
        &json!({ "spec": { "containers": [{ "livenessProbe": probe }] } }),
    ));
    let probe = as_pod(&decoded.object).spec.containers[0]
        .liveness_probe
        .clone()
        .unwrap();
    assert_eq!((probe.initial_delay_seconds, probe.period_seconds), (30, 7));
}

#[test]
fn a_probe_alias_beside_its_field_is_refused() {
    let twice = json!({ "tcpSocket": { "port": 80 }, "initialDelay": 30, "initialDelaySeconds": 30 });
    refused(
        with(
            pod(),
            &json!({ "spec": { "containers": [{ "livenessProbe": twice }] } }),
        ),
        &expect![[r#"
            Duplicate spec.containers[0].livenessProbe.initialDelay: is another way to write `initialDelaySeconds`, which is set too; remove one of them
        "#]],
    );
}

#[test]
fn pull_policy_follows_the_tag() {
    for (image, policy) in [
        ("web", "Always"),
        ("web:latest", "Always"),
        ("registry:5000/web", "Always"),
        ("registry:5000/web:v1", "IfNotPresent"),
        ("web@sha256:00", "IfNotPresent"),
    ] {
        let decoded = accepted(with(
            pod(),
            &json!({ "spec": { "containers": [{ "image": image }] } }),
        ));
        let stated = as_pod(&decoded.object).spec.containers[0]
            .image_pull_policy
            .unwrap();
        assert_eq!(format!("{stated:?}"), policy, "{image}");
    }
}

#[test]
fn a_sidecar_may_be_probed() {
    let sidecar = json!({
        "name": "proxy", "image": "a:1", "restartPolicy": "Always",
        "readinessProbe": { "exec": { "command": ["x"] } },
        "lifecycle": { "preStop": { "sleep": { "seconds": 1 } } },
    });
    let decoded = accepted(with(pod(), &json!({ "spec": { "initContainers": [sidecar] } })));
    let spec = &as_pod(&decoded.object).spec;
    let names: Vec<&str> = spec.lasting_containers().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["proxy", "web"]);
}

#[test]
fn restart_rules_need_a_policy_and_a_stop_signal_its_name() {
    let container =
        json!({ "restartPolicyRules": [{ "exitCodes": {} }], "lifecycle": { "stopSignal": "SIGRTMIN+16" } });
    refused(
        with(pod(), &json!({ "spec": { "containers": [container] } })),
        &expect![[r#"
            Required spec.containers[0].restartPolicy: is missing; it decides on the exit codes that no restartPolicyRules match
            Required spec.containers[0].restartPolicyRules[0].action: is missing; write Restart or RestartAllContainers
            Required spec.containers[0].restartPolicyRules[0].exitCodes.operator: is missing; write In or NotIn
            NotSupported spec.containers[0].lifecycle.stopSignal: `SIGRTMIN+16` is not a signal: write a name such as SIGQUIT or SIGRTMIN+3
        "#]],
    );
}

#[test]
fn only_the_policy_always_makes_an_init_container_a_sidecar() {
    let other =
        json!({ "spec": { "initContainers": [{ "name": "a", "image": "a:1", "restartPolicy": "Never" }] } });
    let decoded = accepted(with(pod(), &other));
    assert!(!as_pod(&decoded.object).spec.init_containers[0].is_sidecar());
}
