//! Defaults and validation of pods: volumes, security, networking and placement.

use expect_test::expect;
use serde_json::json;

use super::{accepted, as_pod, pod, refused, with};

#[test]
fn smallest_pod_gets_defaults() {
    let decoded = accepted(pod());
    assert!(decoded.warnings.is_empty());
    let text = serde_json::to_string_pretty(&decoded.object.to_value()).unwrap();
    expect![[r#"
        {
          "apiVersion": "v1",
          "kind": "Pod",
          "metadata": {
            "name": "web",
            "namespace": "default"
          },
          "spec": {
            "containers": [
              {
                "image": "web:v1",
                "imagePullPolicy": "IfNotPresent",
                "name": "web",
                "terminationMessagePath": "/dev/termination-log"
              }
            ],
            "dnsPolicy": "ClusterFirst",
            "restartPolicy": "Always",
            "schedulerName": "default-scheduler",
            "terminationGracePeriodSeconds": 30
          }
        }"#]]
    .assert_eq(&text);
}

#[test]
fn duplicates_are_found() {
    let document = with(
        pod(),
        &json!({ "spec": {
            "initContainers": [{ "name": "web", "image": "a:1" }],
            "volumes": [{ "name": "v", "emptyDir": {} }, { "name": "v", "emptyDir": {} }],
            "containers": [
                { "ports": [{ "containerPort": 80, "name": "http", "hostPort": 80 }, { "containerPort": 80, "name": "http", "hostPort": 80 }],
                  "volumeMounts": [{ "name": "v", "mountPath": "/a" }, { "name": "v", "mountPath": "/a/" }] },
                { "name": "other", "image": "b:1", "ports": [
                    { "containerPort": 81, "hostPort": 80 }, { "containerPort": 82, "hostPort": 90 }, { "containerPort": 83, "hostPort": 90 },
                ] },
            ],
        } }),
    );
    refused(
        document,
        &expect![[r#"
            Duplicate spec.containers[0].name: `web` appears more than once
            Duplicate spec.containers[0].ports[1].name: `http` appears more than once
            Duplicate spec.containers[0].ports[1].hostPort: `80` appears more than once
            Duplicate spec.containers[1].ports[0].hostPort: `80` appears more than once
            Duplicate spec.containers[1].ports[2].hostPort: `90` appears more than once
            Duplicate spec.volumes[1].name: `v` appears more than once
        "#]],
    );
}

#[test]
fn volumes_have_one_source_and_mounts_a_volume() {
    let document = with(
        pod(),
        &json!({ "spec": {
            "volumes": [
                { "name": "none" },
                { "name": "two", "emptyDir": {}, "hostPath": { "path": "relative/../up" } },
                { "name": "cm", "configMap": { "defaultMode": 1000, "items": [{ "key": "a", "path": "/abs" }, { "path": "../b" }] } },
                { "name": "all", "projected": { "sources": [
                    { "secret": { "name": "s", "items": [{ "key": "a", "path": "x" }] } },
                    { "configMap": { "name": "c", "items": [{ "key": "a", "path": "x" }] } },
                    { "downwardAPI": { "items": [{ "path": "l", "fieldRef": { "fieldPath": "spec.nodeName" } }] } },
                ] } },
            ],
            "containers": [{ "volumeMounts": [
                { "name": "missing", "mountPath": "data", "subPath": "/x" },
                { "name": "two", "mountPath": "/b", "subPath": "a/../../b", "mountPropagation": "Bidirectional" },
            ] }],
        } }),
    );
    refused(
        document,
        &expect![[r#"
            Invalid spec.containers[0].volumeMounts[0].name: `missing` is not a volume of this pod
            Invalid spec.containers[0].volumeMounts[0].subPath: `/x` must be relative
            Invalid spec.containers[0].volumeMounts[1].subPath: `a/../../b` must not contain `..`
            Forbidden spec.containers[0].volumeMounts[1].mountPropagation: Bidirectional is for privileged containers only
            Invalid spec.volumes[1]: has emptyDir and hostPath; only one of them may be set
            Invalid spec.volumes[1].hostPath.path: `relative/../up` must not contain `..`
            Required spec.volumes[2].configMap.name: is missing
            Invalid spec.volumes[2].configMap.defaultMode: 1000 is not between 0 and 511 (0777)
            Invalid spec.volumes[2].configMap.items[0].path: `/abs` must be relative
            Required spec.volumes[2].configMap.items[1].key: is missing
            Invalid spec.volumes[2].configMap.items[1].path: `../b` must not contain `..`
            Invalid spec.volumes[3].projected.sources[1]: `x` comes from another source already
            NotSupported spec.volumes[3].projected.sources[2].downwardAPI.items[0].fieldRef.fieldPath: `spec.nodeName` is not supported: write one of metadata.name, metadata.namespace, metadata.uid, metadata.labels, metadata.annotations, metadata.labels['KEY'], metadata.annotations['KEY']
        "#]],
    );
}

#[test]
fn security_contexts_are_sound() {
    let document = with(
        pod(),
        &json!({ "spec": {
            "hostNetwork": true, "hostPID": true, "hostIPC": true, "shareProcessNamespace": true,
            "securityContext": { "runAsNonRoot": true, "fsGroup": -1, "supplementalGroups": [1, 3_000_000_000_i64],
                "seccompProfile": { "type": "Localhost", "localhostProfile": "/etc/x" },
                "sysctls": [{ "name": "net.core.somaxconn" }, { "name": "kernel.sem" }, { "name": "Bad" }, { "name": "Bad" }] },
            "containers": [{ "securityContext": { "runAsUser": 0, "allowPrivilegeEscalation": false, "privileged": true,
                "capabilities": { "add": ["SYS_ADMIN", "CAP_NET_ADMIN", "FLY"], "drop": ["ALL"] },
                "seccompProfile": { "localhostProfile": "x" } } }],
        } }),
    );
    refused(
        document,
        &expect![[r#"
            Forbidden spec.containers[0].securityContext.seccompProfile.localhostProfile: must be left out unless the type is Localhost
            Invalid spec.containers[0].securityContext.allowPrivilegeEscalation: may not be false where privileged is true
            Invalid spec.shareProcessNamespace: may not be set along with hostPID
            Invalid spec.securityContext.fsGroup: -1 is not between 0 and 2147483647
            Invalid spec.securityContext.supplementalGroups[1]: 3000000000 is not between 0 and 2147483647
            Invalid spec.securityContext.seccompProfile.localhostProfile: `/etc/x` must be relative
            Invalid spec.securityContext.sysctls[0].name: `net.core.somaxconn` may not be set on the node's network
            Invalid spec.securityContext.sysctls[1].name: `kernel.sem` may not be set where hostIPC is true
            Invalid spec.securityContext.sysctls[2].name: `Bad` is not a setting such as net.core.somaxconn
            Invalid spec.securityContext.sysctls[3].name: `Bad` is not a setting such as net.core.somaxconn
            Duplicate spec.securityContext.sysctls[3].name: `Bad` appears more than once
        "#]],
    );
}

#[test]
fn host_network_takes_host_ports() {
    let document = with(
        pod(),
        &json!({ "spec": { "hostNetwork": true, "containers": [{ "ports": [{ "containerPort": 80 }] }] } }),
    );
    assert_eq!(
        as_pod(&accepted(document).object).spec.containers[0].ports[0].host_port,
        80
    );
    let document = with(
        pod(),
        &json!({ "spec": { "hostNetwork": true, "containers": [{ "ports": [{ "containerPort": 80, "hostPort": 81 }] }] } }),
    );
    refused(
        document,
        &expect![[r#"
        Invalid spec.containers[0].ports[0].hostPort: 81 must be the containerPort on the node's network
    "#]],
    );
}

#[test]
fn placement_dns_and_hosts_are_sound() {
    let document = with(
        pod(),
        &json!({ "spec": {
            "schedulerName": "mine", "nodeName": "A", "nodeSelector": { "disk": "s s d" }, "hostname": "a.b",
            "terminationGracePeriodSeconds": -5, "activeDeadlineSeconds": 0, "imagePullSecrets": [{}],
            "tolerations": [{ "value": "x" }, { "key": "a", "operator": "Exists", "value": "x" },
                { "key": "a", "effect": "NoSchedule", "tolerationSeconds": 5 }],
            "dnsPolicy": "None", "dnsConfig": { "searches": ["-x"], "options": [{}] },
            "hostAliases": [{ "ip": "1.2.3", "hostnames": ["a_b"] }, { "ip": "1.2.3" }],
        } }),
    );
    refused(
        document,
        &expect![[r#"
            Invalid spec.nodeSelector[disk]: `s s d` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            Invalid spec.nodeName: `A` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            Invalid spec.tolerations[0].operator: must be Exists where the key is left out
            Forbidden spec.tolerations[1].value: must be left out where the operator is Exists
            Invalid spec.tolerations[2].effect: must be NoExecute where tolerationSeconds is set
            Required spec.dnsConfig.nameservers: is missing; dnsPolicy None needs at least one name server
            Invalid spec.dnsConfig.searches[0]: `-x` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            Required spec.dnsConfig.options[0].name: is missing
            Invalid spec.activeDeadlineSeconds: 0 is not between 1 and 2147483647
            Invalid spec.hostname: `a.b` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit
            Invalid spec.hostAliases[0].ip: `1.2.3` is not an IP address such as 10.0.0.1
            Invalid spec.hostAliases[0].hostnames[0]: `a_b` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            Invalid spec.hostAliases[1].ip: `1.2.3` is not an IP address such as 10.0.0.1
        "#]],
    );
}

#[test]
fn ephemeral_containers_gates_and_sub_path_expressions_are_validated() {
    let mount = json!({ "name": "data", "mountPath": "/data", "subPath": "a", "subPathExpr": "../$(POD)" });
    let spec = json!({
        "volumes": [{ "name": "data", "emptyDir": {} }],
        "containers": [{ "name": "main", "targetContainerName": "main", "volumeMounts": [mount] }],
        "ephemeralContainers": [
            { "name": "main", "image": "tools:1" },
            { "name": "debug", "image": "tools:1", "targetContainerName": "debug", "ports": [{ "containerPort": 80 }] }],
        "readinessGates": [{ "conditionType": "Ready" }, {}],
    });
    refused(
        with(pod(), &json!({ "spec": spec })),
        &expect![[r#"
        Invalid spec.containers[0].volumeMounts[0].subPathExpr: `../$(POD)` must not contain `..`
        Forbidden spec.containers[0].volumeMounts[0].subPathExpr: must be left out where subPath is set
        Forbidden spec.containers[0].targetContainerName: is for ephemeral containers only; others share processes by shareProcessNamespace
        Duplicate spec.ephemeralContainers[0].name: `main` appears more than once
        Invalid spec.ephemeralContainers[1].targetContainerName: `debug` is not a container of this pod: write one of main
        Forbidden spec.ephemeralContainers[1].ports: must be left out of ephemeral containers
        Invalid spec.readinessGates[0].conditionType: `Ready` is set by skep: write a name such as example.com/registered
        Invalid spec.readinessGates[1].conditionType: `` is empty; a key looks like `app` or `example.com/app`
    "#]],
    );
}

#[test]
fn the_paths_of_a_pod_for_windows_get_no_warning() {
    let warnings = |os: &str| {
        let mut pod = pod();
        pod["spec"]["nodeSelector"] = json!({ "kubernetes.io/os": os });
        pod["spec"]["volumes"] = json!([{ "name": "csi", "hostPath": { "path": r"C:\csi" } }]);
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{ "name": "csi", "mountPath": r"C:\csi" }]);
        accepted(pod).warnings.len()
    };
    assert_eq!(["windows", "linux"].map(warnings), [0, 2]);
}
