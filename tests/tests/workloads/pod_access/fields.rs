//! Readiness gates, deadlines, mounts, resize, and limits of whole pods.

use std::{
    fs,
    path::{Path, PathBuf},
};

use nix::mount::{MsFlags, mount};
use skep_tests::{Cluster, SLEEPER, assert_refused, eventually, words};

use super::{SOON, apply, shell, status_with, wait_for};

#[test]
fn a_gated_pod_is_ready_while_a_client_sets_its_condition() {
    let cluster = Cluster::start();
    apply(
        &cluster,
        "web",
        "",
        "readinessGates: [{conditionType: example.com/warm}]",
    );
    let patch = |status: &str| {
        cluster.skep(&[
            "patch",
            "pod",
            "web",
            "--subresource=status",
            "-p",
            &format!("status: {status}"),
        ])
    };
    let set =
        |name: &str, status: &str| patch(&format!("{{conditions: [{{type: {name}, status: '{status}'}}]}}"));
    status_with(&cluster, "web", "ReadinessGatesNotReady");
    assert!(
        cluster
            .ok(&words("describe pod web"))
            .contains("to set the condition \"example.com/warm\"")
    );
    assert_refused(&patch("{podIP: nowhere}"), "must be a valid IP address");

    assert_eq!(set("example.com/checked", "True").stderr, "");
    assert_eq!(set("example.com/warm", "True").stderr, "");
    // The agent's next report keeps both conditions.
    cluster.ok(&words(&format!("debug web --image={SLEEPER} -- true")));
    assert!(
        status_with(&cluster, "web", "Completed")
            .to_string()
            .contains("example.com/checked")
    );
    wait_for(&cluster, "web", "Ready");
    assert!(cluster.ok(&words("get pod web -o wide")).ends_with("1/1\n"));
    assert_eq!(set("example.com/warm", "False").stderr, "");
    status_with(&cluster, "web", "ReadinessGatesNotReady");

    assert_eq!(patch("{phase: Failed}").stderr, "");
    assert_eq!(status_with(&cluster, "web", "PodFailed")["phase"], "Failed");
    eventually("its container is stopped", SOON, || {
        cluster.running_containers().is_empty().then_some(())
    });
}

#[test]
fn a_pod_has_its_runtime_image_volume_and_log_links_and_is_resized_in_place() {
    let cluster = Cluster::start();
    cluster.apply("{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: plain}, handler: runc}");
    let fields = "resources: {requests: {cpu: 10m}, limits: {memory: 64Mi}}, securityContext: {capabilities: {drop: [NO_SUCH]}}, \
                  volumeMounts: [{name: tools, mountPath: tools}]";
    let spec =
        format!("runtimeClassName: plain\nvolumes: [{{name: tools, image: {{reference: '{SLEEPER}'}}}}]");
    apply(&cluster, "web", fields, &spec);
    wait_for(&cluster, "web", "Ready");
    shell(
        &cluster,
        "web",
        "test -x /tools/start; if touch /tools/file; then exit 1; fi",
    );
    let id = || {
        cluster.object("pod/web")["status"]["containerStatuses"][0]["containerID"]
            .as_str()
            .unwrap()
            .replace("docker://", "")
    };
    let first = id();
    let log = PathBuf::from(format!("/var/log/containers/web_default_main-{first}.log"));
    assert!(log.is_file());

    let resize = |resources: &str| {
        let patch = format!("spec: {{containers: [{{name: main, resources: {{{resources}}}}}]}}");
        cluster.skep(&["patch", "pod", "web", "--subresource=resize", "-p", &patch])
    };
    assert_refused(
        &resize("limits: {memory: null}"),
        "resource limits cannot be removed",
    );
    assert_eq!(resize("limits: {memory: 10Ki}, requests: {memory: 10Ki}").code, 0);
    status_with(&cluster, "web", "below current usage");
    assert_eq!(resize("limits: {memory: 32Mi}").code, 0);
    status_with(&cluster, "web", "32Mi");
    assert_eq!(resize("requests: {cpu: 1000}").code, 0);
    status_with(&cluster, "web", "Infeasible");
    assert_eq!(
        resize("requests: {cpu: 20m}, limits: {cpu: 500m, memory: 96Mi}").code,
        0
    );
    assert!(
        !status_with(&cluster, "web", "96Mi")
            .to_string()
            .contains("PodResize")
    );
    let limits = format!("inspect --format={{{{.HostConfig.CpuQuota}}}}/{{{{.HostConfig.Memory}}}} {first}");
    assert_eq!(
        cluster.engine.docker_lines(&words(&limits)),
        [format!("50000/{}", 96 << 20)]
    );
    assert_eq!(id(), first);

    cluster.ok(&words("delete pod web"));
    assert!(!log.is_symlink());
}

#[test]
fn pods_over_their_deadline_or_their_storage_limit_fail() {
    let cluster = Cluster::start();
    let limit =
        "resources: {limits: {ephemeral-storage: 2Mi}}, volumeMounts: [{name: data, mountPath: /data}]";
    for (pod, file) in [
        ("layer", "/tmp/file"),
        ("volume", "/data/file"),
        ("modest", "/dev/null"),
    ] {
        let fields =
            format!("{limit}, command: [sh, -c, 'dd if=/dev/zero of={file} bs=1M count=4; exec /start']");
        apply(&cluster, pod, &fields, "volumes: [{name: data, emptyDir: {}}]");
    }
    status_with(&cluster, "layer", "exceeded its local ephemeral storage limit");
    status_with(&cluster, "volume", "exceeds the total limit of containers 2Mi");
    wait_for(&cluster, "modest", "Ready");
    cluster.ok(&["patch", "pod", "modest", "-p", "spec: {activeDeadlineSeconds: 1}"]);
    assert_eq!(
        status_with(&cluster, "modest", "DeadlineExceeded")["phase"],
        "Failed"
    );
    eventually("their containers are stopped", SOON, || {
        cluster.running_containers().is_empty().then_some(())
    });
}

#[test]
fn a_sub_path_is_made_of_variables_and_stays_within_its_volume() {
    let cluster = Cluster::start();
    let mounts = "volumeMounts: [{name: data, mountPath: /all}, {name: data, mountPath: /own, subPathExpr: 'logs/$(POD)'}]";
    for (pod, value) in [
        ("web", "valueFrom: {fieldRef: {fieldPath: metadata.name}}"),
        ("empty", "value: ''"),
        ("up", "value: ../.."),
    ] {
        let fields = format!("{mounts}, securityContext: {{runAsUser: 1000}}, env: [{{name: POD, {value}}}]");
        apply(&cluster, pod, &fields, "volumes: [{name: data, emptyDir: {}}]");
    }
    wait_for(&cluster, "web", "Ready");
    assert_eq!(
        shell(&cluster, "web", "touch /own/file; ls /all/logs/web"),
        "file\n"
    );
    status_with(&cluster, "empty", "the variable POD is unset or empty");
    status_with(&cluster, "up", "stay within its volume");
}

/// Bidirectional needs a privileged container: `tests/machine/pod-limits.sh` has it.
#[test]
fn a_later_mount_of_the_node_appears_only_with_host_to_container() {
    let cluster = Cluster::start();
    let shared = cluster.path("shared");
    let none = None::<&str>;
    fs::create_dir(&shared).unwrap();
    mount(Some("tmpfs"), &shared, Some("tmpfs"), MsFlags::empty(), none).unwrap();
    mount(none, &shared, none, MsFlags::MS_SHARED, none).unwrap();
    let mounts = ["None", "HostToContainer"]
        .map(|mode| format!("{{name: host, mountPath: /{mode}, mountPropagation: {mode}}}"));
    let fields = format!("volumeMounts: [{}]", mounts.join(", "));
    apply(
        &cluster,
        "box",
        &fields,
        &format!(
            "volumes: [{{name: host, hostPath: {{path: {}}}}}]",
            shared.display()
        ),
    );
    wait_for(&cluster, "box", "Ready");
    let later = shared.join("later");
    fs::create_dir(&later).unwrap();
    mount(Some("tmpfs"), &later, Some("tmpfs"), MsFlags::empty(), none).unwrap();
    fs::write(later.join("file"), "").unwrap();
    assert_eq!(
        shell(&cluster, "box", "ls /*/later/file"),
        "/HostToContainer/later/file\n"
    );
}

#[test]
fn the_limits_of_a_whole_pod_rise_and_fall_without_a_restart() {
    let cluster = Cluster::start();
    let spec = format!(
        "resources: {{limits: {{memory: 40Mi, cpu: 500m}}, requests: {{memory: 8Mi, cpu: 100m}}}}\ninitContainers: [{{name: side, image: '{SLEEPER}', restartPolicy: Always}}]"
    );
    apply(&cluster, "pair", "", &spec);
    wait_for(&cluster, "pair", "Ready");
    let resize = |limits: &str, outcome: &str| {
        let patch = format!("spec: {{resources: {{limits: {{{limits}}}}}}}");
        cluster.ok(&["patch", "pod", "pair", "--subresource=resize", "-p", &patch]);
        status_with(&cluster, "pair", outcome)
    };
    let allocate = words("exec pair -c side -- dd if=/dev/zero of=/dev/null bs=60M count=1");
    resize("memory: 120Mi, cpu: 900m", "120Mi");
    shell(
        &cluster,
        "pair",
        "dd if=/dev/zero of=/dev/shm/held bs=1M count=30",
    );
    cluster.ok(&allocate);
    assert_eq!(
        resize("memory: 20Mi", "below current usage")["resources"]["limits"]["memory"],
        "120Mi"
    );
    let status = resize("memory: 80Mi, cpu: 400m", "80Mi");
    assert!(!status.to_string().contains("terminated"), "{status}");
    assert_eq!(cluster.skep(&allocate).code, 137);
}

#[test]
fn an_exit_code_restarts_all_containers_with_new_variables_from_a_file() {
    let cluster = Cluster::start();
    let main = "restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [88]}}], \
        env: [{name: ROUND, valueFrom: {fileKeyRef: {volumeName: data, path: env, key: ROUND}}}], \
        command: [sh, -c, '[ $ROUND = xx ] || exit 88']";
    let spec = format!(
        "volumes: [{{name: data, emptyDir: {{}}}}]\ninitContainers: [{{name: side, image: '{SLEEPER}', restartPolicy: Always}}, \
         {{name: init, image: '{SLEEPER}', volumeMounts: [{{name: data, mountPath: /data}}], \
         command: [sh, -c, 'touch /data/env; . /data/env; echo ROUND=x$ROUND >/data/env']}}]"
    );
    apply(&cluster, "rounds", main, &spec);
    let status = status_with(&cluster, "rounds", "Succeeded").to_string();
    assert_eq!(status.matches(r#""restartCount":1"#).count(), 3, "{status}");
}

#[test]
fn containers_without_limits_share_those_of_their_pod() {
    let cluster = Cluster::start();
    let spec = format!(
        "resources: {{limits: {{memory: 100Mi, cpu: 500m}}, requests: {{cpu: 10m}}}}\ninitContainers: [{{name: side, image: '{SLEEPER}', restartPolicy: Always}}]"
    );
    apply(&cluster, "pair", "", &spec);
    wait_for(&cluster, "pair", "Ready");
    let allocate = words("exec pair -c side -- dd if=/dev/zero of=/dev/null bs=60M count=1");
    cluster.ok(&allocate);
    shell(
        &cluster,
        "pair",
        "dd if=/dev/zero of=/dev/shm/held bs=1M count=60",
    );
    assert_eq!(cluster.skep(&allocate).code, 137);

    let uid = cluster
        .ok(&words("get pod pair -o jsonpath={.metadata.uid}"))
        .trim()
        .replace('-', "");
    let quotas = [
        format!("docker/skep_{uid}"),
        format!("system.slice/system-skep_{uid}.slice"),
    ]
    .map(|cgroup| {
        [
            format!("cpu/{cgroup}/cpu.cfs_quota_us"),
            format!("{cgroup}/cpu.max"),
        ]
    });
    let mut quotas = quotas
        .iter()
        .flatten()
        .map(|file| Path::new("/sys/fs/cgroup").join(file));
    let quota = quotas.find(|file| file.exists()).expect("the pod has a cgroup");
    assert_eq!(
        fs::read_to_string(&quota).unwrap().split_whitespace().next(),
        Some("50000")
    );
    cluster.ok(&words("delete pod pair"));
    assert!(!quota.exists());
}
